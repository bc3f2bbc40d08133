/** The program's files on this machine, and how git, apt or npm replaces them. */

import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { Type } from 'typebox';
import { Value } from 'typebox/value';
import { Failure, messageOf, tryParseJson } from '#common';
import { tryTool } from '#common/system/tools';
import type { Release } from '../../call-types.ts';

const Manifest = Type.Object({ name: Type.Literal('pileus'), version: Type.String() });

const commandMsMax = 900_000;
const outputBytesMax = 16 * 1024 ** 2;
const unattended = { GIT_TERMINAL_PROMPT: '0', DEBIAN_FRONTEND: 'noninteractive' };
const debianRoot = '/usr/lib/pileus';
const npmFolder = '/lib/node_modules/pileus';
const titles = {
  git: 'a git clone',
  debian: 'the Debian package',
  npm: 'the npm package',
  other: 'a plain folder',
};
const byHand = 'Install the release on each member yourself, then run pileus restart';

export const cannotUpgrade = (message: string): Failure =>
  new Failure('conflict', 'cannot-upgrade', message);

export class Installation {
  readonly kind: keyof typeof titles;
  private readonly launcher: string;
  private readonly root: string;

  constructor(launcher: string) {
    this.launcher = launcher;
    this.root = dirname(fs.realpathSync(launcher));
    if (this.root === debianRoot) this.kind = 'debian';
    else if (this.root.endsWith(npmFolder)) this.kind = 'npm';
    else this.kind = fs.existsSync(join(this.root, '.git')) ? 'git' : 'other';
  }

  get version(): string {
    return versionIn(fs.readFileSync(join(this.root, 'package.json'), 'utf8'));
  }

  /** Resolves a tag, branch or hash to a commit. A branch of `origin` wins over a local one. */
  async resolve(ref: string): Promise<string> {
    this.requireKind('git');
    if (ref === 'HEAD') return this.head();
    await this.fetch();
    const commit = (await this.findCommit(`origin/${ref}`)) ?? (await this.findCommit(ref));
    if (commit !== undefined) return commit;
    throw cannotUpgrade(
      `The clone ${this.root} has no revision ${ref}. Name a tag, a branch or a commit`,
    );
  }

  /** Returns the version of the package `file`, or fails if it could not be installed. */
  async check(release: Release, file: string): Promise<string> {
    this.requireKind(release.kind);
    if (release.kind === 'git' && (await this.head()) === release.id) return this.version;
    await fs.promises.access(this.root, fs.constants.W_OK).catch(() => {
      throw cannotUpgrade(`The service may not write to ${this.root}. ${byHand}`);
    });
    if (release.kind === 'git') return this.checkCommit(release.id);
    const format = `--showformat={"name":"\${Package}","version":"\${Version}"}`;
    return versionIn(
      release.kind === 'npm'
        ? await run('tar', ['-xzOf', file, 'package/package.json'])
        : await run('dpkg-deb', ['--show', format, file]),
    );
  }

  /** The commit from which the release was built. */
  async commitOf({ kind, id }: Release, file: string): Promise<string> {
    if (kind === 'git') return id;
    const path = 'membership/commit.txt';
    const script =
      kind === 'npm'
        ? `tar -xzOf "$0" package/${path}`
        : `dpkg-deb --fsys-tarfile "$0" | tar -xO --occurrence .${debianRoot}/${path}`;
    return await run('sh', ['-c', script, file]);
  }

  /** A clone returns to its former commit if the new program fails `test`. */
  async install(release: Release, paths: { file: string; data: string }): Promise<void> {
    if (release.kind === 'git') return this.checkOut(release.id, paths.data);
    if (release.kind === 'npm') {
      const prefix = this.root.slice(0, -npmFolder.length);
      const options = ['--global', '--prefix', prefix, '--ignore-scripts', '--no-audit'];
      await run('npm', ['install', ...options, paths.file]);
    } else {
      const options = ['-qy', '--reinstall', '--no-install-recommends', '--no-remove'];
      await run('apt-get', ['install', ...options, '-o', 'DPkg::Lock::Timeout=300', paths.file]);
    }
    await this.test(paths.data);
  }

  /** Runs the installed program once. That also builds its bundle, which shortens the restart. */
  async test(data: string): Promise<void> {
    await run(this.launcher, ['settings', 'show', '--data', data]);
  }

  private requireKind(kind: Release['kind']): void {
    if (kind !== this.kind)
      throw cannotUpgrade(
        `Pileus runs from ${titles[this.kind]}, and this release is for ${titles[kind]}. ${byHand}`,
      );
  }

  private async checkCommit(commit: string): Promise<string> {
    const clone = `The clone ${this.root}`;
    if ((await this.findCommit(commit)) === undefined) await this.fetch();
    if ((await this.findCommit(commit)) === undefined)
      throw cannotUpgrade(`${clone} cannot fetch commit ${commit}. Push it to the clone's remote`);
    if ((await this.git('status', '--porcelain', '--untracked-files=no')) !== '')
      throw cannotUpgrade(`${clone} has uncommitted changes. Commit or discard them`);
    if (await this.isEmptyRange(`HEAD..${commit}`))
      throw cannotUpgrade(
        `${clone} is ahead of commit ${commit}, and data cannot be downgraded. Name a newer revision`,
      );
    return versionIn(await this.git('show', `${commit}:package.json`));
  }

  private async checkOut(commit: string, data: string): Promise<void> {
    const former = await this.head();
    if (former === commit) return this.test(data);
    const isForward = await this.isEmptyRange(`${commit}..HEAD`);
    await this.git(...(isForward ? ['merge', '--ff-only'] : ['checkout', '--detach']), commit);
    try {
      await this.test(data);
    } catch (error) {
      const back = isForward ? ['reset', '--keep', former] : ['checkout', '-'];
      await this.git(...back).catch((cause: unknown) => {
        const remedy = `Return the clone to commit ${former} before this member restarts`;
        throw cannotUpgrade(`${messageOf(error)}. Then ${messageOf(cause)}. ${remedy}`);
      });
      throw error;
    }
  }

  private async findCommit(ref: string): Promise<string | undefined> {
    const options = ['--ignore-missing', '--max-count=1', '--end-of-options'];
    return (await this.git('rev-list', ...options, `${ref}^{commit}`, '--')) || undefined;
  }

  private async isEmptyRange(range: string): Promise<boolean> {
    return (await this.git('rev-list', '--max-count=1', range, '--')) === '';
  }

  private head(): Promise<string> {
    return this.git('rev-parse', 'HEAD');
  }

  private fetch(): Promise<string> {
    return this.git('fetch', '--quiet', '--all', '--tags');
  }

  private git(...args: string[]): Promise<string> {
    return run('git', ['-C', this.root, ...args]);
  }
}

function versionIn(manifest: string): string {
  const fields = tryParseJson(manifest);
  if (Value.Check(Manifest, fields)) return fields.version;
  throw cannotUpgrade('That is not a release of Pileus. Check the file name or the revision');
}

async function run(program: string, args: readonly string[]): Promise<string> {
  const command = [program, ...args];
  const { stdout, failure } = await tryTool(command, {
    // needrestart would restart the service from within apt.
    env: { ...unattended, NEEDRESTART_SUSPEND: '1', PILEUS_BUNDLE: 'now' },
    inheritsEnvironment: true,
    cwd: '/',
    timeoutMs: commandMsMax,
    outputBytesMax,
    killSignal: 'SIGTERM',
  });
  if (failure === undefined) return stdout.trim();
  throw cannotUpgrade(`\`${command.join(' ')}\` failed: ${failure.message.replace(/\s+/g, ' ')}`);
}
