/** `pileus backup restore --bucket` and `--volume`, into a running cloud. */
import { call } from '#server/operator/client';
import { runnable } from '../../hints.ts';
import { progressLine } from '../../progress.ts';
import { folderOf, print } from '../options.ts';
import { printableLine } from '../printable.ts';
import { timeText } from './backup-text.ts';
import { type ChoiceOptions, choiceOf } from './inspect.ts';

export interface NamedOptions extends ChoiceOptions {
  readonly bucket?: string;
  readonly volume?: string;
  readonly key?: string;
  readonly prefix?: string;
  readonly to?: string;
  readonly project?: string;
  readonly keepAccess?: boolean;
}

export async function restoreOne(place: string | undefined, options: NamedOptions): Promise<void> {
  const folder = folderOf(options);
  const { bucket, volume, to, key, prefix } = options;
  const project =
    options.project && (await call(folder, 'quota-show', { name: options.project })).project_id;
  const request = { ...(await choiceOf(place, options)), name: bucket ?? volume, to, project };
  const kind = bucket === undefined ? 'volume' : 'bucket';
  const line = progressLine();
  const restored = await call(
    folder,
    `backup-restore-${kind}`,
    {
      ...request,
      ...(kind === 'bucket' && { key, prefix }),
      ...(options.keepAccess && { keepsAccess: true }),
    },
    { onProgress: line.show },
  ).finally(line.end);
  const { from, name } = restored;
  const part = key
    ? `has the key ${key}`
    : prefix
      ? `has the keys that begin with ${prefix}`
      : 'is';
  print(
    printableLine(
      `The ${kind} ${name} ${part} as in backup ${from.id} of ${timeText(from.startedUs)}.`,
    ),
  );
  for (const failure of from.failures.examples)
    print(`Warning: that backup could not read ${printableLine(failure)}`);
  if (!('hadRules' in restored)) return;
  print(runnable('It can be used while it is copied. To follow that: pileus backup status --wait'));
  print(
    options.keepAccess
      ? 'It has the policy and the ACLs of that time, also those that were revoked since.'
      : 'It is private: its grants and its website are left out, and ACLs are disabled. Grant access again, or restore it with --keep-access.',
  );
  if (restored.hadRules) print('Its rules that delete, archive or send objects are left out.');
}
