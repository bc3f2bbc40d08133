/** A member's side of a rolling upgrade. Every call may be repeated, by any controller. */
import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { messageOf } from '#common';
import type { Release } from '../../call-types.ts';
import type { MemberContext } from '../../members/member-interfaces.ts';
import type { Program } from '../../members/member-parts.ts';
import { acceptsVersion, commit, isOlder, version } from '../../version.ts';
import { cannotUpgrade, Installation } from './installation.ts';

export interface InstallState {
  readonly isDone: boolean;
  readonly failure?: string;
}

export interface UpgradeAgent {
  /** Fetches and checks the release. Returns the version that a restart would run afterwards. */
  stage(release: Release | null, content?: AsyncIterable<Buffer>): Promise<string>;
  /** Whether the running program is the staged release. */
  runs(release: Release): Promise<boolean>;
  /** Starts the installation once per attempt, and does not wait for it. */
  install(attempt: string, release: Release | null): Promise<InstallState>;
  /** The launch ID, which changes when the installed program is started. */
  launch(): Promise<string>;
  /** Does nothing if that launch has ended already. */
  restart(launch: string): Promise<void>;
}

const service = 'upgrade-agent';

export const agentOf = ({ peers }: MemberContext, name: string): UpgradeAgent =>
  peers.of(name, service);

export const ownInstallation = (program: Program): Installation =>
  new Installation(getLaunch(program).launcher);

export function offerAgent({ peers, folder, context, program }: MemberContext): void {
  const packages = folder.path('run', 'upgrade');
  const fileOf = ({ kind, id }: Release) =>
    join(packages, `${id}.${kind === 'npm' ? 'tgz' : 'deb'}`);
  const discard = () => fs.promises.rm(packages, { recursive: true, force: true });
  const install = async (release: Release | null) => {
    if (release === null) await ownInstallation(program).test(folder.root);
    else
      await ownInstallation(program).install(release, { file: fileOf(release), data: folder.root });
  };
  let last: (InstallState & { readonly attempt: string }) | undefined;
  peers.offer<UpgradeAgent>(service, {
    stage: async (release, content) => {
      const installation = ownInstallation(program);
      await program.checkSettings({});
      if (release === null) return checkVersion(installation.version);
      const file = fileOf(release);
      if (content !== undefined) {
        await discard();
        fs.mkdirSync(packages);
        await pipeline(content, fs.createWriteStream(file, { flush: true }));
        if ((await digestOf(file)) !== release.id)
          throw cannotUpgrade('The package changed while it was copied. Repeat the command');
      }
      return checkVersion(await installation.check(release, file));
    },
    runs: async (release) => {
      const [installation, file] = [ownInstallation(program), fileOf(release)];
      // A restart discards the package.
      if (commit === null || (release.kind !== 'git' && !fs.existsSync(file))) return false;
      const isBuiltFromIt = (await installation.commitOf(release, file)).startsWith(commit);
      return isBuiltFromIt && (await installation.check(release, file)) === version;
    },
    install: async (attempt, release) => {
      // The installation of an aborted attempt finishes first.
      if (last !== undefined && (last.attempt === attempt || !last.isDone)) return last;
      const finish = (outcome: Pick<InstallState, 'failure'>) => {
        last = { attempt, isDone: true, ...outcome };
      };
      last = { attempt, isDone: false };
      install(release).then(
        () => finish({}),
        (error: unknown) => finish({ failure: messageOf(error) }),
      );
      return last;
    },
    launch: async () => getLaunch(program).id,
    restart: async (launch) => {
      if (launch !== getLaunch(program).id) return;
      await discard();
      context.log.info('restarting with the installed program');
      program.relaunch();
    },
  });
}

export async function digestOf(file: string): Promise<string> {
  const hash = createHash('sha256');
  for await (const chunk of fs.createReadStream(file)) hash.update(chunk);
  return hash.digest('hex');
}

function getLaunch(program: Program): NonNullable<ReturnType<Program['findLaunch']>> {
  const launch = program.findLaunch();
  if (launch !== undefined) return launch;
  throw cannotUpgrade(
    'The member was not started by the pileus script. Restart it with pileus down and pileus up',
  );
}

function checkVersion(next: string): string {
  if (isOlder(next, version))
    throw cannotUpgrade(
      `Version ${next} is older than the running ${version}, and data cannot be downgraded. Use a newer release`,
    );
  if (acceptsVersion(next)) return next;
  throw cannotUpgrade(
    `Version ${next} cannot run beside ${version}. Upgrade one minor version at a time, or with all machines stopped`,
  );
}
