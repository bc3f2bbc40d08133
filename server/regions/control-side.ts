/** The control plane's entry to joined regions. It answers the data plane, and through it the other regions' control planes. */
import type { Identity, IdentityReplication } from '#cloud/identity';
import type { Undo } from '#common';
import type { Handlers } from '../control/call-table.ts';
import { dispatch } from '../control/dispatch.ts';
import type { DataPlane } from '../roles/plane-interfaces.ts';
import { invoke, remoteCalls } from './link/remote-calls.ts';
import { onceSuccessful } from './once-successful.ts';
import type { LinkCalls, PeerCalls } from './plane-calls.ts';

export interface ControlSideParts {
  readonly identity: Identity;
  readonly data: Pick<DataPlane, 'calls'>;
}

export async function openControlSide(
  { identity, data }: ControlSideParts,
  opened: Undo,
): Promise<Handlers<'to-control-plane'>> {
  const link = remoteCalls<LinkCalls>('link', (call) => dispatch(data.calls, 'to-regions', call));
  const replication = onceSuccessful(async (): Promise<IdentityReplication> => {
    const started = await identity.replicate({
      view: link.view,
      moveHome: link.moveHome,
      peer: (region, isUrgent) =>
        remoteCalls('identity', (call) => link.callPeer(region, call, isUrgent)),
    });
    opened.add(() => started.close());
    return started;
  });
  if (identity.isJoined()) await replication();
  const peer: PeerCalls = {
    answer: async (from, call) => invoke((await replication()).peer(from), call),
    lag: async () =>
      (await (await replication()).lag()).map((lag) => ({
        ...lag,
        kind: 'identity',
        name: 'keystone',
      })),
  };
  return {
    'to-control-plane': async (call) =>
      invoke(call.service === 'peer' ? peer : (await replication()).control, call),
  };
}
