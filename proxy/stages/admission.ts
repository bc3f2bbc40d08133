/**
 * Gives a request its turn once the dialect knows who sent it, and makes its reply pay
 * (../admission/DESIGN.md). It also bounds the number of requests.
 */
import { currentTransfer, Failure, Shares } from '#common';
import { costs } from '../admission/costs.ts';
import { type Arrival, nobody, type Payer } from '../admission/find-payer.ts';
import { RequestTurn } from '../admission/request-turn.ts';
import type { Turn } from '../admission/turn.ts';
import type { Exchange, Stage } from '../exchange.ts';
import type { PipelineOptions } from '../pipeline.ts';

const tooManyForms = 'Too many requests are waiting for their bodies. Send the request again';

export function createAdmissionStage(options: PipelineOptions): Stage {
  const { admission } = options;
  const { requestsInFlightMax } = options.settings;
  // Slots cannot be taken back, so beyond the maximum a tenant with few is still served.
  const fewMax = Math.floor(requestsInFlightMax / 8);
  const ofTenants = new Shares(Number.MAX_SAFE_INTEGER);
  /** The anonymous requests beyond the maximum. Each bucket's name would give a client more. */
  const ofAddresses = new Shares(Number.MAX_SAFE_INTEGER);
  /** How to refuse each request of nobody whose body is still arriving, the oldest first. */
  const unfinished = new Set<() => void>();
  let inFlight = 0;
  return async (exchange, next) => {
    if (inFlight >= 2 * requestsInFlightMax) {
      admission.meters.refused.concurrency.value += 1;
      return await options.refuse(503, 'busy');
    }
    inFlight += 1;
    let isCounted = true;
    let tenant: string | undefined;
    let address: string | undefined;
    let turn: RequestTurn | undefined;
    const release = () => {
      turn?.pause();
      unfinished.delete(displace);
      if (exchange.trace?.onAllowed) exchange.trace.onAllowed = undefined;
      if (tenant !== undefined) ofTenants.release(tenant);
      if (address !== undefined) ofAddresses.release(address);
      tenant = address = undefined;
    };
    const leave = () => {
      if (isCounted) inFlight -= 1;
      release();
      isCounted = false;
    };
    const displace = () => {
      leave();
      admission.meters.refused.concurrency.value += 1;
      exchange.body.interrupt?.(new Failure('busy', 'too-many-waiting', tooManyForms));
    };
    const begin = (payer: Payer, arrival: Arrival): Turn | Promise<Turn> => {
      const { body } = exchange;
      release();
      const isFull = inFlight > requestsInFlightMax;
      // Stalled forms must not use up the share of anonymous requests, such as web identity logins.
      const isUnfinished = payer === nobody && !body.isDone;
      tenant = isUnfinished ? 'unfinished forms' : payer.tenant;
      if (isUnfinished) {
        // Their senders are unknown, so only its age tells a stalled form from an honest one.
        if (isFull && unfinished.size >= fewMax) unfinished.values().next().value?.();
        unfinished.add(displace);
      }
      ofTenants.tryTake(tenant);
      if (isFull && arrival.caller === undefined && !isUnfinished) {
        address = exchange.peer?.remoteAddress ?? '';
        ofAddresses.tryTake(address);
      }
      const own = new RequestTurn(admission, exchange, payer);
      turn = own;
      const isUnproven = arrival.caller === undefined && !body.isDone;
      const hasRoom = chargeMemory(exchange, own, { tenant, isUnproven });
      const ofAddress = address === undefined ? 0 : ofAddresses.heldBy(address);
      const isTooMany =
        isFull && !isUnfinished && Math.max(ofTenants.heldBy(tenant), ofAddress) > fewMax;
      if (isTooMany || !hasRoom) {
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
      leave();
    }
  };
}

/**
 * False if the tenant has too many connections. An anonymous body stays with its address until it
 * is allowed, since the name of each bucket would give a stalled client a further share.
 */
function chargeMemory(
  exchange: Exchange,
  turn: RequestTurn,
  { tenant, isUnproven }: { readonly tenant: string; readonly isUnproven: boolean },
): boolean {
  const transfer = currentTransfer();
  transfer?.chargeTo(isUnproven ? transfer.tenant : tenant, () => turn.pause());
  if (!isUnproven) return exchange.keepConnection?.(tenant) !== false;
  if (exchange.trace)
    exchange.trace.onAllowed = () => {
      transfer?.chargeTo(tenant, () => turn.pause());
      // Beyond its tenant's share, the connection may be closed for room, like an idle one.
      exchange.keepConnection?.(tenant);
    };
  return true;
}

function costOf({ method }: Exchange, { hasKey }: Arrival): number {
  if (method === 'GET') return hasKey ? costs.read : costs.listing;
  return method === 'HEAD' || method === 'OPTIONS' ? costs.read : costs.write;
}
