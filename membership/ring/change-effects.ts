/** Runs the queries and actions of a ring change. Nothing is decided here. */
import type { Replicator } from '#replicator';
import { alignedWith } from '#ring';
import type { ClusterMap } from '../cluster-map.ts';
import type { Membership } from '../membership.ts';
import { withIdleDevices, withoutLostNodes, withRing } from './change-steps.ts';
import { examineDrain } from './drained-devices.ts';
import { surveyDisks } from './hardware.ts';
import type { Action, Question, Survey } from './next-action.ts';
import { findDeadLeaving } from './unhealthy-devices.ts';

export interface EffectParts {
  readonly membership: Membership;
  readonly replicator: Pick<
    Replicator,
    'status' | 'follow' | 'bringFences' | 'holds' | 'primariesOfHeld' | 'releaseMoved'
  >;
}

const drainPollMs = 1000;

export async function answer(question: Question, parts: EffectParts): Promise<Survey> {
  const { membership, replicator } = parts;
  if (question.name === 'survey-drain') {
    const { survey } = question;
    const { ring } = membership.map;
    return { ...survey, drain: await examineDrain(replicator, { ring, disks: survey.disks }) };
  }
  const dead = question.goal === undefined ? [] : await findDeadLeaving(membership, question.goal);
  return { dead, disks: await surveyDisks(membership) };
}

export async function perform(action: Action, parts: EffectParts, signal: AbortSignal) {
  const { membership, replicator } = parts;
  const issue = (edit: (map: ClusterMap) => ClusterMap) => membership.change(edit, signal);
  switch (action.name) {
    case 'wait':
    case 'note':
      return;
    case 'await-drain':
      return membership.clock.sleep(drainPollMs, signal);
    case 'align':
      return issue((map) => withRing(map, alignedWith(map.ring, action.goal)));
    case 'begin-wave':
      return issue((map) => ({ ...map, next: action.next }));
    case 'confirm-wave':
      await membership.confirm(signal);
      return membership.whileUnchanged(() =>
        replicator.follow(membership.view, membership.devices),
      );
    case 'end-wave':
      await replicator.bringFences();
      return issue((map) => withRing(map, action.next));
    case 'abandon-wave':
      return issue((map) => withRing(map, withIdleDevices(map.ring, map.next ?? map.ring)));
    case 'release':
      return replicator.releaseMoved(signal);
    case 'finish':
      return issue((map) => withRing(withoutLostNodes(map, action.ring), action.ring));
  }
}
