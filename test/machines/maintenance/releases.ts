/** A git repository of this working tree, clones for machines to run from, and further releases. */
import { join } from 'node:path';
import { root, runOk } from '../../support/cloud.ts';

const commit = 'git -c user.name=test -c user.email=test@example.com commit -qam release';

export class Releases {
  private readonly folder: string;

  constructor(folder: string) {
    this.folder = folder;
  }

  async create(): Promise<void> {
    await this.sh(`mkdir origin; cd origin; git init -q
      git -C "$ROOT" ls-files -zco --exclude-standard ':!test' ':!docs' ':!node_modules' ':!.runtime' |
        tar -C "$ROOT" --null -T - -c | tar -x
      git add .; ${commit}`);
  }

  /** Returns its launcher. With the lock file's original time, that installs no packages. */
  async clone(name: string): Promise<string> {
    await this.sh(`git clone -q origin ${name}; cd ${name}; mkdir .runtime
      ln -s "$ROOT/node_modules" .; ln -s "$ROOT/.runtime/node_modules" .runtime/
      touch -r "$ROOT/package-lock.json" package-lock.json
      PILEUS_BUNDLE=now ./pileus --version`);
    return join(this.folder, name, 'pileus');
  }

  /** Tags it `vVERSION`. */
  async publish(version: string): Promise<void> {
    await this.sh(`cd origin; sed -i 's/^  "version": .*/  "version": "${version}",/' package.json
      ${commit}; git tag v${version}`);
  }

  private sh(script: string): Promise<string> {
    const env = { ROOT: root, FOLDER: this.folder };
    return runOk('bash', ['-eo', 'pipefail', '-c', `cd "$FOLDER"; ${script}`], { env });
  }
}
