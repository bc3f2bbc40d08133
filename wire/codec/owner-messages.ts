/** The codec of an owner's reply to `write_row`. */
import type { Row } from '../device-data.ts';
import type { AttemptOutcome } from '../row-owner.ts';
import { noVersion } from '../versions.ts';
import { badMessage, type Decoder } from './decoder.ts';
import type { Encoder } from './encoder.ts';
import { frameKind } from './frames.ts';
import { readRow, readVersionField, writeRow, writeVersionField } from './messages.ts';

/** The outcomes, in the order of `WriteReply.Outcome`, which starts at 1. */
const outcomes = ['written', 'replaced', 'refused', 'open'] as const;

export function writeAttemptOutcome(to: Encoder, reply: AttemptOutcome): void {
  const start = to.begin(frameKind.written);
  to.uint(1, outcomes.indexOf(reply.outcome) + 1);
  if (reply.outcome === 'written') {
    if (reply.previous !== undefined) writeRow(to, 2, reply.previous);
    to.bool(3, reply.isPreviousUnknown === true);
  }
  if (reply.outcome === 'refused') writeVersionField(to, 4, reply.by);
  if (reply.outcome === 'open') {
    for (const device of reply.acceptedBy ?? []) to.element(5, device);
    to.bool(6, reply.lacksSpace === true);
  }
  to.end(start);
}

export function readAttemptOutcome(from: Decoder): AttemptOutcome {
  let outcome: AttemptOutcome['outcome'] | undefined;
  let previous: Row | undefined;
  let isPreviousUnknown = false;
  let lacksSpace = false;
  let by = noVersion;
  let acceptedBy: number[] | undefined;
  for (let field = from.field(); field !== 0; field = from.field()) {
    if (field === 1) outcome = outcomes[from.uint32() - 1];
    else if (field === 2) previous = readRow(from.message());
    else if (field === 3) isPreviousUnknown = from.bool();
    else if (field === 4) by = readVersionField(from.message());
    else if (field === 5) acceptedBy = [...(acceptedBy ?? []), ...from.uints()];
    else if (field === 6) lacksSpace = from.bool();
    else from.skip();
  }
  if (outcome === undefined) throw badMessage('an unknown outcome of a write');
  if (outcome === 'written') return { outcome, previous, isPreviousUnknown };
  if (outcome === 'refused') return { outcome, by };
  if (outcome === 'replaced') return { outcome };
  return { outcome, ...(acceptedBy && { acceptedBy }), ...(lacksSpace && { lacksSpace }) };
}
