/** A command and a running cloud may be one release apart, like machines (decision 101). */
import { Failure, systemCodeOf } from '#common/failure';
import { commandName, shellWord } from '#common/system/environment';
import type { CallName, CommandArguments } from '#core/control/calls/call-table';
import { type DataFolder, probe } from '#membership/folder/data-folder';
import { acceptsVersion, isOlder, version } from '#membership/version';

/** Of requests and responses, since 0.7. */
export const releaseHeader = 'x-pileus-release';
/** Up to 0.6, release 0.N is known by the data format N, which its start records. */
const unannouncedFormatMax = 6;

/**
 * The arguments that the previous release would ignore, each with the words for its refusal.
 * `test/install/upgrade/new-arguments.test.ts` compares them with that release.
 */
export const newArguments: { readonly [Name in CallName]?: CommandArguments<Name> } = {
  'bucket-create': { blocks: 'pileus apply', policy: 'pileus apply' },
  'bucket-public': { keepLinks: '--keep-links' },
  'bucket-public-show': { endpoint: 'the addresses of a website' },
  'bucket-set': { keepLinks: '--keep-links' },
  'bucket-website': { keepLinks: 'keep_links' },
  'user-iam-create': { project: '--project' },
  'user-key-create': { sshKey: 'pileus user ssh-key add' },
  'volume-clone': { project: '--project' },
  'volume-export': { take: 'pileus volume mount' },
  'volume-snapshot': { others: 'snapshots of several volumes' },
  'volume-delete': { now: 'volume delete --now; it deletes every volume at once' },
};

/** `down --all` must work with every release, because it is the remedy. */
export const isRefused = (call: string, release: unknown): release is string =>
  call !== 'stop-guests' && typeof release === 'string' && !acceptsVersion(release);

export function otherRelease(folder: DataFolder, running: string): Failure {
  const data = `--data ${shellWord(folder.root)}`;
  const remedy = isOlder(version, running)
    ? `Use the program of release ${running}`
    : `To upgrade it, run \`${commandName} down ${data}\` and then \`${commandName} up ${data}\`. With several machines, stop all of them before you start one (docs/operator/upgrade.md)`;
  const message = `The cloud on ${folder.root} runs release ${running}, more than one release from this program (${version}). ${remedy}`;
  return new Failure('denied', 'other-version', message);
}

/**
 * A cloud that ignores `releaseHeader` would carry out the call, so such a cloud must not get the
 * call.
 */
export async function refuseUnannounced(folder: DataFolder, call: string): Promise<void> {
  if (!isRefused(call, unannouncedRelease(folder))) return;
  if ((await probe(folder.path('run', 'control.sock'))) === 'closed') return;
  // This release may have started on the folder meanwhile.
  const running = unannouncedRelease(folder);
  if (isRefused(call, running)) throw otherRelease(folder, running);
}

function unannouncedRelease(folder: DataFolder): string | undefined {
  try {
    const format = JSON.parse(
      folder.files.readFileSync(folder.path('pileus.json'), 'utf8'),
    )?.formatVersion;
    return format <= unannouncedFormatMax ? `0.${format}` : undefined;
  } catch (error) {
    // A node has no such file, and a running cloud does not need it.
    if (error instanceof SyntaxError || systemCodeOf(error) !== undefined) return undefined;
    throw error;
  }
}
