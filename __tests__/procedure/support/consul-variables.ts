/** A Consul double for commands that only need a place for their claim. */
import { ConsulDouble, TOKEN } from "../../worker/support/consul-double";

/** Starts an empty double before each test. @returns a function that gives the variables that point at it */
export function useConsulDouble(): () => Record<string, string> {
  let consul: ConsulDouble;
  beforeEach(async () => (consul = await new ConsulDouble().start()));
  afterEach(() => consul.close());
  return () => ({ CONSUL_HTTP_TOKEN: TOKEN, CONSUL_HTTP_ADDR: consul.url });
}
