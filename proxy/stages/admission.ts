/**
 * Admits a request once the dialect knows who sent it, and makes its reply pay
 * (../admission/DESIGN.md). It also bounds the number of requests in flight.
 */
import { currentTransfer, Failure, Shares } from '#common';
import type { Admission } from '../admission/admission.ts';
import { type Arrival, nobody, type Payer } from '../admission/find-payer.ts';
import { RequestTicket, stepBytesMax } from '../admission/request-ticket.ts';
import type { Ticket } from '../admission/ticket.ts';
import type { Exchange, Stage } from '../exchange.ts';
import type { PipelineOptions } from '../pipeline-options.ts';

const tooManyForms = 'Too many requests are waiting for their bodies. Send the request again';
const tooManyRequests =
  'Too many requests of this project or bucket are in progress. Retry with lower concurrency';

/** The requests in flight of one listener. */
interface InFlight {
  count: number;
  readonly countMax: number;
  readonly ofTenants: Shares;
  /** The anonymous requests beyond the maximum. Each bucket's name would give a client more. */
  readonly ofAddresses: Shares;
  /** The requests of unknown senders whose bodies are still arriving, the oldest first. */
  readonly unfinished: Set<CountedRequest>;
}

export function createAdmissionStage({ admission, settings, refuse }: PipelineOptions): Stage {
  const inFlight: InFlight = {
    count: 0,
    countMax: settings.requestsInFlightMax,
    ofTenants: new Shares(Number.MAX_SAFE_INTEGER),
    ofAddresses: new Shares(Number.MAX_SAFE_INTEGER),
    unfinished: new Set(),
  };
  return async (exchange, next) => {
    if (inFlight.count >= 2 * inFlight.countMax) {
      admission.meters.refused.concurrency.value += 1;
      return await refuse(503, 'busy');
    }
    const request = new CountedRequest(admission, inFlight, exchange);
    exchange.admit = (arrival) => {
      const payer = admission.payers.find(arrival);
      if (payer instanceof Promise) return payer.then((found) => request.admit(found, arrival));
      return request.admit(payer, arrival);
    };
    try {
      const reply = await next(exchange);
      if (request.ticket === undefined) {
        if (reply.status < 400) return reply;
        // A client whose key is refused may retry as fast as it is answered.
        request.leave();
        request.ticket = new RequestTicket(admission, exchange, nobody);
        await request.ticket.begin();
      }
      const paid = request.ticket.end(reply, exchange.method !== 'HEAD');
      return paid instanceof Promise ? await paid : paid;
    } finally {
      request.leave();
    }
  };
}

class CountedRequest {
  ticket: RequestTicket | undefined;
  private readonly admission: Admission;
  private readonly inFlight: InFlight;
  private readonly exchange: Exchange;
  private isCounted = true;
  private tenant: string | undefined;
  private address: string | undefined;

  constructor(admission: Admission, inFlight: InFlight, exchange: Exchange) {
    this.admission = admission;
    this.inFlight = inFlight;
    this.exchange = exchange;
    inFlight.count += 1;
  }

  admit(payer: Payer, { caller, hasKey }: Arrival): Ticket | Promise<Ticket> {
    const { body, method } = this.exchange;
    this.release();
    const ticket = new RequestTicket(this.admission, this.exchange, payer);
    this.ticket = ticket;
    if (!this.count(payer, caller === undefined)) {
      this.leave();
      return ticket.refuse('concurrency', tooManyRequests);
    }
    const isComplete = body.isDone && body.length !== undefined;
    if (!isComplete) body.pace = ticket;
    const bytes = isComplete ? (body.length ?? 0) : 0;
    const isListing = method === 'GET' && !hasKey;
    return ticket.begin(bytes, isListing ? stepBytesMax : bytes)?.then(() => ticket) ?? ticket;
  }

  leave(): void {
    if (this.isCounted) this.inFlight.count -= 1;
    this.isCounted = false;
    this.release();
  }

  /** False if the sender has too many requests or connections. */
  private count(payer: Payer, isAnonymous: boolean): boolean {
    const { count, countMax, ofTenants, ofAddresses, unfinished } = this.inFlight;
    const { body, peer } = this.exchange;
    const isFull = count > countMax;
    // Requests cannot be taken back, so beyond the maximum a tenant with few requests is still
    // served.
    const fewMax = Math.floor(countMax / 8);
    if (payer === nobody && !body.isDone) {
      // The sender of a form is unknown, so only its age tells a stalled form from an honest form.
      if (isFull && unfinished.size >= fewMax) unfinished.values().next().value?.displace();
      unfinished.add(this);
      return this.chargeMemory('unfinished forms', true);
    }
    this.tenant = payer.tenant;
    ofTenants.tryTake(payer.tenant);
    if (isFull && ofTenants.heldBy(payer.tenant) > fewMax) return false;
    if (isFull && isAnonymous) {
      this.address = peer?.remoteAddress ?? '';
      ofAddresses.tryTake(this.address);
      if (ofAddresses.heldBy(this.address) > fewMax) return false;
    }
    return this.chargeMemory(payer.tenant, isAnonymous && !body.isDone);
  }

  /**
   * An anonymous body stays with its address until it is allowed, since the name of each bucket
   * would give a stalled client a further share.
   */
  private chargeMemory(tenant: string, isUnproven: boolean): boolean {
    const { exchange } = this;
    const transfer = currentTransfer();
    const pause = () => this.ticket?.pause();
    transfer?.chargeTo(isUnproven ? transfer.tenant : tenant, pause);
    if (!isUnproven) return exchange.keepConnection?.(tenant) !== false;
    if (exchange.trace)
      exchange.trace.onAllowed = () => {
        transfer?.chargeTo(tenant, pause);
        // Beyond its tenant's share, the connection may be closed for room, like an idle
        // connection.
        exchange.keepConnection?.(tenant);
      };
    return true;
  }

  private displace(): void {
    this.leave();
    this.admission.meters.refused.concurrency.value += 1;
    this.exchange.body.interrupt?.(new Failure('busy', 'too-many-waiting', tooManyForms));
  }

  private release(): void {
    if (this.ticket === undefined) return;
    const { ofTenants, ofAddresses, unfinished } = this.inFlight;
    this.ticket.pause();
    if (this.exchange.trace?.onAllowed) this.exchange.trace.onAllowed = undefined;
    if (this.tenant === undefined) unfinished.delete(this);
    else ofTenants.release(this.tenant);
    if (this.address !== undefined) ofAddresses.release(this.address);
    this.tenant = this.address = undefined;
  }
}
