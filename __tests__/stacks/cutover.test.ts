import { testStackSnapshot } from "./snapshot";

testStackSnapshot("cutover");
