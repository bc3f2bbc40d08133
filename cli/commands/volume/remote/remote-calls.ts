/**
 * Translates the operator's volume calls into requests of the volume API. The API decides
 * everything, so its policies, quotas and audit log apply as to any other client.
 */
import { Failure } from '#common/failure';
import { onceSuccessful } from '#common/work/once-successful';
import type {
  CallArguments,
  CallName,
  CallResult,
  CommandArguments,
} from '#core/control/calls/call-table';
import type { CallOptions } from '#server/operator/client';
import { credentialsIn } from '../../../servers/credentials.ts';
import { deletionCalls } from './deletion-calls.ts';
import { exportCalls } from './export-calls.ts';
import type { RemoteCalls } from './remote-call-types.ts';
import { RemoteVolumes } from './remote-volumes.ts';
import { snapshotCalls } from './snapshot-calls.ts';
import { volumeCalls } from './volume-calls.ts';

const calls: RemoteCalls = { ...volumeCalls, ...deletionCalls, ...snapshotCalls, ...exportCalls };
const logIn = onceSuccessful(async () => RemoteVolumes.open(await credentialsIn(process.env)));

/** Where an argument's name differs from its option. */
const optionOf: Readonly<Record<string, string>> = {
  retentionS: 'retention',
  bytesPerS: 'bandwidth',
  burstS: 'burst',
};

export async function callRemotely<Name extends CallName>(
  name: Name,
  args: CommandArguments<Name>,
  options: CallOptions,
): Promise<CallResult<Name>> {
  const call = calls[name];
  if (call === undefined) throw needsOperator('This command', 'the openstack command');
  const taken: readonly PropertyKey[] = call.takes;
  const [other] =
    Object.entries(args).find(([key, value]) => value !== undefined && !taken.includes(key)) ?? [];
  if (other !== undefined)
    throw needsOperator(`--${optionOf[other] ?? other}`, 'the command without it');
  // The options' parsers have given the values their types, and the API checks them.
  return await call.run(await logIn(), args as CallArguments<Name>, options);
}

const needsOperator = (what: string, instead: string) =>
  new Failure(
    'denied',
    'needs-operator',
    `${what} needs the cloud's data folder, and does not work with an openrc. Run it on a machine of the cloud, or use ${instead}`,
  );
