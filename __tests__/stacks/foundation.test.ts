import { testStackSnapshot } from "./snapshot";

testStackSnapshot("foundation");
