import { testStackSnapshot } from "./snapshot";

testStackSnapshot("app");
