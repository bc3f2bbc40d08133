/** What must happen before a planned stop of a machine. Runs on the controller. */
import { isFailure, messageOf } from '#common';
import type { MemberContext } from '../members/member-interfaces.ts';
import { stopBlockersOf } from '../status/machine-problems.ts';

/**
 * Why the cloud cannot do without the machine. A planned stop closes its volumes cleanly, and its
 * servers are the caller's concern.
 */
export async function findStopBlockers(member: MemberContext, name: string): Promise<string[]> {
  return stopBlockersOf(await member.status(), name, ['servers', 'volumes']);
}

/** Moves the controller off the machine. Returns what is still pending. */
export async function handOver(member: MemberContext, name: string): Promise<string[]> {
  const { peers, leadership } = member;
  const { isListening, failedStarts } = leadership.controlPlane();
  // A control plane cannot stop in order before it has started.
  if (!isListening && failedStarts === 0) return ['the control plane is starting'];
  if (name === peers.self.name) {
    await leadership.switchover();
    return ['the controller is moving'];
  }
  if (!isListening) return [`the control plane fails to start on ${peers.self.name}`];
  if (!peers.isReachable(name)) return [];
  const held = await peers.of<{ held(): Promise<string | undefined> }>(name, 'address').held();
  return held === undefined ? [] : [`the virtual IP ${held} is moving`];
}

/** An expected failure is shown as pending, and the next pass tries again. */
export function asPending(error: unknown): string[] {
  if (!isFailure(error) || error.kind === 'bug') throw error;
  return [messageOf(error)];
}
