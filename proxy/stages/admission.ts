/**
 * Gives a request its turn once the dialect knows who sent it, and makes its reply pay
 * (../admission/DESIGN.md). It also bounds the number of requests.
 */
import { currentTransfer } from '#common';
import { costs } from '../admission/costs.ts';
import { type Arrival, nobody, type Payer } from '../admission/find-payer.ts';
import { RequestTurn } from '../admission/request-turn.ts';
import type { Turn } from '../admission/turn.ts';
import type { Exchange, Stage } from '../exchange.ts';
import type { PipelineOptions } from '../pipeline.ts';

export function createAdmissionStage(options: PipelineOptions): Stage {
  const { admission } = options;
  const { requestsInFlightMax } = options.settings;
  // Slots cannot be taken back, so beyond the maximum a tenant with few is still served.
  const fewMax = Math.floor(requestsInFlightMax / 8);
  const ofTenants = new Map<string, number>();
  let inFlight = 0;
  const count = (tenant: string, change: number): number => {
    const requests = (ofTenants.get(tenant) ?? 0) + change;
    if (requests === 0) ofTenants.delete(tenant);
    else ofTenants.set(tenant, requests);
    return requests;
  };
  return async (exchange, next) => {
    if (inFlight >= 2 * requestsInFlightMax) {
      admission.meters.refused.concurrency.value += 1;
      return await options.refuse(503, 'busy');
    }
    inFlight += 1;
    let isCounted = true;
    let tenant: string | undefined;
    let turn: RequestTurn | undefined;
    const leave = () => {
      if (isCounted) inFlight -= 1;
      if (isCounted && tenant !== undefined) count(tenant, -1);
      isCounted = false;
    };
    const begin = (payer: Payer, arrival: Arrival): Turn | Promise<Turn> => {
      const { body } = exchange;
      tenant = payer.tenant;
      const own = new RequestTurn(admission, exchange, payer);
      turn = own;
      currentTransfer()?.chargeTo(tenant, () => own.pause());
      const isTooMany = count(tenant, 1) > fewMax && inFlight > requestsInFlightMax;
      if (isTooMany || exchange.keepConnection?.(tenant) === false) {
        leave();
        return own.refuse(
          'concurrency',
          'Too many requests of this project or bucket are in progress. Retry with lower concurrency',
        );
      }
      const isComplete = body.isDone && body.length !== undefined;
      if (!isComplete) body.pace = own;
      const waiting = own.begin(costOf(exchange, arrival), isComplete ? (body.length ?? 0) : 0);
      return waiting?.then(() => own) ?? own;
    };
    exchange.admit = (arrival) => {
      const payer = admission.payers.find(arrival);
      if (payer instanceof Promise) return payer.then((found) => begin(found, arrival));
      return begin(payer, arrival);
    };
    try {
      const reply = await next(exchange);
      if (turn === undefined) {
        if (reply.status < 400) return reply;
        // A client whose key is refused may retry as fast as it is answered.
        leave();
        turn = new RequestTurn(admission, exchange, nobody);
        await turn.begin(costs.read, 0);
      }
      const paid = turn.end(reply, exchange.method !== 'HEAD');
      return paid instanceof Promise ? await paid : paid;
    } finally {
      turn?.pause();
      leave();
    }
  };
}

function costOf({ method }: Exchange, { hasKey }: Arrival): number {
  if (method === 'GET') return hasKey ? costs.read : costs.listing;
  return method === 'HEAD' || method === 'OPTIONS' ? costs.read : costs.write;
}
