/** One long-lived `openstack` client process, which records the commands that it has run. */

import { type ChildProcessByStdio, spawn } from 'node:child_process';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable, Writable } from 'node:stream';
import { until } from '#common/testing/until';
import type { RunResult, TestCloud } from './cloud.ts';

/** Command → its documented options, each with its spellings. */
export type Commands = Readonly<Record<string, readonly (readonly string[])[]>>;

export interface OpenStackLogin {
  readonly username: string;
  readonly password: string;
  readonly project: string;
}

/** The credentials and endpoint as `OS_*` variables. */
export function environmentOf(cloud: TestCloud, as: OpenStackLogin = cloud.info.admin) {
  return {
    PATH: '/usr/bin:/bin',
    OS_AUTH_URL: cloud.info.endpoints.identity,
    OS_USERNAME: as.username,
    OS_PASSWORD: as.password,
    OS_PROJECT_NAME: as.project,
    OS_USER_DOMAIN_NAME: 'Default',
    OS_PROJECT_DOMAIN_NAME: 'Default',
    OS_IDENTITY_API_VERSION: '3',
    OS_BAREMETAL_API_VERSION: '1',
    OS_REGION_NAME: 'RegionOne',
  };
}

export interface ClientOptions {
  /** The microversion of the volume API. */
  readonly version: string;
  /** The default is the administrator. */
  readonly as?: OpenStackLogin;
  /** Records the commands. Several clients may share one list. */
  readonly calls?: string[][];
  readonly folder?: string;
  /** Additional arguments, such as the versions of other APIs. */
  readonly more?: readonly string[];
}

/** Exchanges one line per request and response. */
class Session {
  private readonly child: ChildProcessByStdio<Writable, Readable, null>;
  private readonly answers: AsyncIterator<string>;

  constructor(env: Record<string, string>, args: readonly string[], cwd?: string) {
    const session = join(import.meta.dirname, 'openstack-session.py');
    this.child = spawn('/usr/bin/python3', [session, ...args], {
      env,
      stdio: ['pipe', 'pipe', 'ignore'],
      ...(cwd === undefined ? {} : { cwd }),
    });
    this.answers = createInterface({ input: this.child.stdout })[Symbol.asyncIterator]();
  }

  async ask(message: object): Promise<unknown> {
    this.child.stdin.write(`${JSON.stringify(message)}\n`);
    const { value, done } = await this.answers.next();
    if (done === true) throw new Error(`the client ended at ${JSON.stringify(message)}`);
    return JSON.parse(value);
  }

  close(): void {
    this.child.stdin.end();
  }
}

/** The installed client's commands in these groups. It needs no cloud. */
export async function installedCommands(groups: readonly string[]): Promise<Commands> {
  const nowhere = { OS_AUTH_TYPE: 'none', OS_ENDPOINT: 'http://127.0.0.1:1' };
  const session = new Session({ PATH: '/usr/bin:/bin', ...nowhere }, []);
  const commands: Commands[] = [];
  for (const group of groups) commands.push((await session.ask({ group })) as Commands);
  session.close();
  return Object.assign({}, ...commands);
}

/** Splits at spaces outside double quotes. JSON without spaces is left unchanged. */
export const splitArguments = (command: string): string[] =>
  (command.match(/"[^"]*"|\S+/g) ?? []).map((word) =>
    word.startsWith('{') ? word : word.replaceAll('"', ''),
  );

/** The commands and options that no call has used. */
export function untried(commands: Commands, calls: readonly (readonly string[])[]): string[] {
  const ofVerb = Map.groupBy(calls, (words) => commandIn(commands, words));
  return Object.entries(commands).flatMap(([name, options]) => {
    const used = new Set(ofVerb.get(name)?.flat());
    if (used.size === 0) return [name];
    return options
      .filter((spellings) => !spellings.some((spelling) => used.has(spelling)))
      .map((spellings) => `${name} ${spellings.join('|')}`);
  });
}

/** The longest match, as in the client: `server migrate confirm` before `server migrate`. */
function commandIn(commands: Commands, words: readonly string[]): string | undefined {
  for (let length = Math.min(words.length, 8); length > 0; length--) {
    const name = words.slice(0, length).join(' ');
    if (Object.hasOwn(commands, name)) return name;
  }
  return undefined;
}

export class OpenStackClient {
  readonly calls: string[][];
  private readonly session: Session;

  constructor(cloud: TestCloud, options: ClientOptions) {
    this.calls = options.calls ?? [];
    const versions = [
      ...['--os-volume-api-version', options.version],
      ...['--os-compute-api-version', '2.90'],
    ];
    const words = [...versions, ...(options.more ?? [])];
    this.session = new Session(environmentOf(cloud, options.as), words, options.folder);
  }

  /** Quote arguments that contain spaces with double quotes. Runs one command at a time. */
  async run(command: string): Promise<RunResult> {
    const words = splitArguments(command);
    this.calls.push(words);
    return (await this.session.ask(words)) as RunResult;
  }

  /** Returns the output. Fails unless the command succeeds. */
  async ok(command: string): Promise<string> {
    const { code, stdout, stderr } = await this.run(command);
    if (code !== 0 || stderr !== '') throw new Error(`${command}: ${code} ${stdout} ${stderr}`);
    return stdout.trim();
  }

  // biome-ignore lint/suspicious/noExplicitAny: a parsed answer has whatever shape the client gave it
  async json(command: string): Promise<any> {
    return JSON.parse(await this.ok(`${command} -f json`));
  }

  /** Returns the error message of a command that must fail. */
  async refused(command: string): Promise<string> {
    const { code, stdout, stderr } = await this.run(command);
    if (code === 0) throw new Error(`${command} was not refused: ${stdout}`);
    return stderr;
  }

  /** Polls until the result has these fields, and returns it. */
  // biome-ignore lint/suspicious/noExplicitAny: as above
  async until(command: string, expected: Readonly<Record<string, unknown>>): Promise<any> {
    return await until(
      () => this.json(command),
      (seen) => Object.entries(expected).every(([name, value]) => seen[name] === value),
    );
  }

  async emptied(command: string): Promise<void> {
    await until(
      () => this.json(command),
      (seen) => seen.length === 0,
    );
  }

  async untilDeleted(command: string): Promise<void> {
    await until(
      () => this.run(command),
      ({ code }) => code !== 0,
    );
  }

  /** The commands and options of a group that no call has used. */
  async uncalled(group: string): Promise<string[]> {
    return untried((await this.session.ask({ group })) as Commands, this.calls);
  }

  close(): void {
    this.session.close();
  }
}

// biome-ignore lint/suspicious/noExplicitAny: rows have whatever columns the client gave them
export const column = (rows: any[], name: string): unknown[] => rows.map((row) => row[name]);
