import { testStackSnapshot } from "./snapshot";

testStackSnapshot("data-plane");
