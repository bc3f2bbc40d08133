/** Enables, suspends and resumes versioning while clients are running. */

import { isFailure, type Random, type VirtualClock } from '#common';
import { withVersioning } from '#objects';
import { updateNamed } from '../../../objects/testing/update-named.ts';
import type { KeyHistory } from './key-history.ts';
import type { ObjectApiNode } from './object-api-node.ts';
import { account } from './object-clients.ts';
import type { Mode } from './versions-model.ts';

export interface ModeChangesParts {
  readonly time: VirtualClock;
  readonly random: Random;
  readonly fronts: readonly ObjectApiNode[];
  readonly note: (what: string) => void;
}

const restMs = 5_000;

/** Retries at random API nodes until the change is acknowledged. */
export async function changeMode(
  { time, random, fronts, note }: ModeChangesParts,
  names: readonly KeyHistory[],
  mode: Exclude<Mode, 'off'>,
): Promise<void> {
  const [first] = names;
  if (first === undefined) return;
  const { box } = first;
  const state = mode === 'on' ? 'enabled' : 'suspended';
  for (;;) {
    const startMs = time.monotonicMs();
    const front = fronts[random.below(fronts.length)];
    note(`versions of ${box.name} ${mode} by ${front?.front.name}`);
    const isDone = await changeOnce(front, box.name, state);
    box.mode = mode;
    const endMs = isDone ? time.monotonicMs() : Number.POSITIVE_INFINITY;
    for (const name of names) name.noteMode({ startMs, endMs, mayVanish: !isDone });
    if (isDone) return note(`versions of ${box.name} ${mode}: done`);
    await time.sleep(random.unit() * restMs);
  }
}

async function changeOnce(
  front: ObjectApiNode | undefined,
  name: string,
  state: 'enabled' | 'suspended',
): Promise<boolean> {
  try {
    const done = await front?.ask((service) =>
      updateNamed(service, account, name, ({ system }) => ({
        system: withVersioning(system, state),
        setsVersioning: true,
      })),
    );
    return done !== undefined && done !== 'died';
  } catch (error) {
    if (!isFailure(error)) throw error;
    return false;
  }
}
