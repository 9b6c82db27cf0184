/**
 * Models the wrapper's requests to Consul. Each results in exactly one event, which is a failure if the request times
 * out.
 */
import type { LeaseRequest, ProtocolEventWithoutTimestamp } from "../../../../runtime/worker-lease/consul";
import type { ConsulResponse, Owner, Request } from "./consul";
import type { Network } from "./network";
import { Timeline } from "./timeline";

type Settle = (outcome: ProtocolEventWithoutTimestamp) => void;
type Send = (request: Request, then: (answer: ConsulResponse) => void) => void;

export interface RequestParts {
  readonly timeline: Timeline;
  readonly network: Network;
  readonly timeoutMs: number;
  /** Planted defect: no consistent read follows a renewal, and the owner is assumed to be this value. */
  readonly trustsRenewalsUnder?: Owner;
  clock(): number;
  whenAwake(action: () => void): void;
  answered(outcome: ProtocolEventWithoutTimestamp): void;
}

export class Requests {
  constructor(private readonly parts: RequestParts) {}

  perform(effect: LeaseRequest): void {
    switch (effect.type) {
      case "observe":
        return this.exchangeWithTimeout({ type: "observe-failed" }, (settle, send) =>
          send({ type: "read" }, (answer) => {
            if (answer.status === 200)
              settle({
                type: "observed",
                owner: answer.owner!,
                ownerIndex: answer.ownerIndex!,
                holder: answer.holder!,
              });
            else settle({ type: "observe-failed" });
          }),
        );
      case "create-session": {
        const sentAt = this.parts.clock();
        return this.exchangeWithTimeout({ type: "session-failed" }, (settle, send) =>
          send({ type: "create" }, (answer) => {
            if (answer.status === 200) settle({ type: "session-created", session: answer.session!, sentAt });
            else settle({ type: "session-failed" });
          }),
        );
      }
      case "acquire": {
        const { session, ownerIndex } = effect;
        return this.exchangeWithTimeout({ type: "acquire-failed", session }, (settle, send) =>
          send({ type: "acquire", session, ownerIndex }, ({ status }) =>
            settle({
              type: status === 200 ? "acquired" : status === 409 ? "acquire-refused" : "acquire-failed",
              session,
            }),
          ),
        );
      }
      case "renew":
        return this.renew(effect.session);
      case "release":
      case "destroy": {
        const { type, session } = effect;
        const failed: ProtocolEventWithoutTimestamp = {
          type: type === "release" ? "release-failed" : "destroy-failed",
          session,
        };
        return this.exchangeWithTimeout(failed, (settle, send) =>
          send({ type, session }, ({ status }) =>
            settle(status === 200 ? { type: type === "release" ? "released" : "destroyed", session } : failed),
          ),
        );
      }
    }
  }

  private renew(session: string): void {
    const sentAt = this.parts.clock();
    const lost: ProtocolEventWithoutTimestamp = { type: "renew-lost", session };
    const failed: ProtocolEventWithoutTimestamp = { type: "renew-failed", session };
    const { trustsRenewalsUnder } = this.parts;
    this.exchangeWithTimeout(failed, (settle, send) =>
      send({ type: "renew", session }, ({ status }) => {
        if (status !== 200 && status !== 404) settle(failed);
        else if (trustsRenewalsUnder)
          settle(status === 404 ? lost : { type: "renewed", session, sentAt, owner: trustsRenewalsUnder });
        else
          send({ type: "read" }, (answer) => {
            if (answer.status !== 200) settle(failed);
            else if (answer.holder !== session) settle(lost);
            else settle(status === 404 ? failed : { type: "renewed", session, sentAt, owner: answer.owner! });
          });
      }),
    );
  }

  private exchangeWithTimeout(
    failed: ProtocolEventWithoutTimestamp,
    exchange: (settle: Settle, send: Send) => void,
  ): void {
    const { timeline, network, timeoutMs, whenAwake, answered } = this.parts;
    let open = true;
    const settle = (outcome: ProtocolEventWithoutTimestamp) => {
      if (!open) return;
      open = false;
      answered(outcome);
    };
    exchange(settle, (request, then) => {
      let waits = true;
      timeline.after(timeoutMs, () => waits && whenAwake(() => waits && settle(failed)));
      network.send(request, (answer) =>
        whenAwake(() => {
          if (open && waits) then(answer);
          waits = false;
        }),
      );
    });
  }
}
