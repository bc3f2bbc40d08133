/**
 * The controller compares the clocks of storage nodes, API nodes and compute hosts with its time.
 * It reads a node's clocks, and then tells the node what time it was at that reading, so that a
 * call that arrives late does no harm.
 */
import { Type } from 'typebox';
import { Value } from 'typebox/value';
import { type Clock, isFailure, type Logger } from '#common';
import type { RpcClient } from '#wire';
import { type ClockOffset, wrongClockProblem } from './clock-problems.ts';
import type { Timekeeper } from './timekeeper.ts';

const Reading = Type.Object({ atUs: Type.Number(), wallUs: Type.Number() });
const Told = Type.Object({
  ...Reading.properties,
  timeUs: Type.Number(),
  isConfirmed: Type.Boolean(),
});
const Taken = Type.Object({ isOff: Type.Boolean() });

type Peer = Pick<RpcClient, 'call' | 'ended'>;

const compareEveryMs = 5_000;
/** Half of the round trip is the error of a comparison. */
const roundTripMsMax = 1_000;
const answerMsMax = 30_000;

/** The calls that a node serves. */
export function nodeClockCalls(keeper: Timekeeper) {
  const { machine } = keeper;
  return {
    'read-clock': async () => ({ atUs: machine.monotonicUs(), wallUs: machine.wallUs() }),
    'tell-time': async (args: unknown) => {
      Value.Assert(Told, args);
      const { atUs, wallUs, timeUs, isConfirmed } = args;
      const isOff = Math.abs(wallUs - timeUs) > keeper.toleranceUs;
      keeper.check();
      if (isConfirmed) keeper.adopt({ timeUs, isConfirmed }, atUs);
      else keeper.adopt({ timeUs: undefined, isConfirmed, usesSystemClock: !isOff }, atUs);
      return { isOff: isOff && isConfirmed };
    },
  };
}

export class NodeClocks {
  private readonly clock: Clock;
  private readonly log: Logger;
  private readonly known = new Map<Peer, { name: string; offsetUs: number; isOff: boolean }>();

  constructor(clock: Clock, log: Logger) {
    this.clock = clock;
    this.log = log;
  }

  offsets(): ClockOffset[] {
    return [...this.known.values()].map(({ name, offsetUs }) => ({
      name,
      offsetSeconds: Math.round(offsetUs / 1000) / 1000,
    }));
  }

  problems(): string[] {
    const wrong = [...this.known.values()].filter(({ isOff }) => isOff);
    return wrong.map(({ name, offsetUs }) => wrongClockProblem(name, offsetUs));
  }

  /** Compares our clock with that of the node at intervals, until its connection ends. */
  async follow(name: string, peer: Peer): Promise<void> {
    const ended = new AbortController();
    void peer.ended.then(() => ended.abort());
    try {
      for (;;) {
        const signal = AbortSignal.timeout(answerMsMax);
        await this.compare(name, peer, signal).catch((error: unknown) => {
          if (!signal.aborted && !isFailure(error, 'busy')) throw error;
        });
        await this.clock.sleep(compareEveryMs, ended.signal);
      }
    } catch (err) {
      if (!ended.signal.aborted) this.log.info({ node: name, err }, 'the node reports no time');
    } finally {
      this.known.delete(peer);
    }
  }

  private async compare(name: string, peer: Peer, signal: AbortSignal): Promise<void> {
    const { clock } = this;
    const sentMs = clock.monotonicMs();
    const reading = await peer.call('read-clock', {}, { signal });
    Value.Assert(Reading, reading);
    const roundTripMs = clock.monotonicMs() - sentMs;
    if (roundTripMs > roundTripMsMax) return;
    const timeUs = clock.nowUs() - roundTripMs * 500;
    const told = { ...reading, timeUs, isConfirmed: clock.isConfirmed() };
    const taken = await peer.call('tell-time', told, { signal });
    Value.Assert(Taken, taken);
    this.known.set(peer, { name, offsetUs: reading.wallUs - timeUs, isOff: taken.isOff });
  }
}
