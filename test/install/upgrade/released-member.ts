/** A storage-only member on loopback, which a release starts and the working tree takes over. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { freePortBase, testWorkers } from '../../support/cloud.ts';
import { LoopbackMember } from '../../support/loopback-member.ts';
import type { S3Keys } from '../../support/s3-client.ts';
import { type ReleasedProgram, runsRelease } from './released.ts';

const settings = `
cloud: { partPower: 4, memberTimeoutMs: 60000 }
identity: { passwordCostLog2: 10 }
proxy: { httpWorkers: ${testWorkers - 1}, httpWorkersMin: ${testWorkers - 1} }
replicator: { settleMs: 50 }
`;

export class ReleasedMember extends LoopbackMember {
  private readonly program: ReleasedProgram;

  private constructor(program: ReleasedProgram, data: string, portBase: number) {
    super({ data, portBase });
    this.program = program;
  }

  /** Nothing runs yet. */
  static async create(program: ReleasedProgram, data: string): Promise<ReleasedMember> {
    return new ReleasedMember(program, data, await freePortBase());
  }

  get runsRelease(): boolean {
    return runsRelease(this.folder);
  }

  /** Creates a cloud with the release, or starts that cloud again. */
  startRelease() {
    fs.mkdirSync(this.folder.root, { recursive: true });
    fs.writeFileSync(this.folder.path('settings.yaml'), settings);
    const options = ['--only', 'storage', '--port-base', `${this.portBase}`];
    return this.program.up(this.folder.root, ...options);
  }

  async joinWithRelease(token: string, name: string): Promise<void> {
    await this.release('join', token, '--name', name, '--port-base', `${this.portBase}`);
  }

  /** Runs a command of the release. */
  async release(...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await this.program.run([...args, '--data', this.folder.root]);
    if (code !== 0) throw new Error(`${args.join(' ')} exited ${code}\n${stderr}`);
    return stdout;
  }

  /** Runs a command of the program that the member runs, and returns its JSON. */
  async json<Result>(...args: string[]): Promise<Result> {
    const words = [...args, '--json'];
    return JSON.parse(await (this.runsRelease ? this.release(...words) : this.pileus(...words)));
  }

  /** Creates a member of the project `team`, and returns its S3 keys. */
  async createUser(name: string): Promise<S3Keys> {
    const user = [name, '--project', 'team', '--password', 'a long password', '--s3'];
    return (await this.json<{ s3: S3Keys }>('user', 'create', ...user)).s3;
  }

  nbdUri(volume: string): string {
    return `nbd+unix:///${volume}?socket=${join(this.folder.root, 'run', 'nbd.sock')}`;
  }
}
