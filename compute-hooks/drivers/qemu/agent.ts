/** A client of the QEMU guest agent, which is untrusted: replies have size and time limits. */
import * as fs from 'node:fs';
import type { Socket } from 'node:net';
import { join } from 'node:path';
import {
  type Clock,
  Failure,
  isFailure,
  type Logger,
  messageOf,
  type Net,
  type Timer,
} from '#common';
import { agentDevice, files } from './arguments.ts';
import { connectToGuest } from './confinement.ts';
import type { Monitor } from './monitor.ts';

const answerMs = 5_000;
/** A freeze first flushes all of the guest's dirty data. */
const freezeMs = 30_000;
const answerBytesMax = 64 * 1024;
/** Precedes the reply to `guest-sync-delimited`, and never occurs in JSON. */
const mark = 0xff;
const newline = 0x0a;

/** A frozen guest is thawed after this time. */
const frozenMsMax = 60_000;

export interface AgentParts {
  readonly net: Net;
  readonly clock: Clock;
  readonly log: Logger;
  folderOf(id: string): string;
  find(id: string): Promise<Monitor | undefined>;
}

export class Agents {
  private readonly parts: AgentParts;
  private readonly deadlines = new Map<string, Timer>();

  constructor(parts: AgentParts) {
    this.parts = parts;
  }

  async setPassword(id: string, username: string, password: string): Promise<void> {
    const agent = await this.find(id);
    if (agent === undefined)
      throw new Failure(
        'conflict',
        'agent-missing',
        'no guest agent runs in the server. Install and start qemu-guest-agent in it',
      );
    const hidden = Buffer.from(password).toString('base64');
    await agent.ask('guest-set-user-password', { username, password: hidden, crypted: false });
  }

  /** The guest is thawed even if the caller disappears or this process restarts. */
  async freeze(id: string): Promise<boolean> {
    const agent = await this.find(id);
    if (agent === undefined) return false;
    fs.writeFileSync(this.markOf(id), '', { mode: 0o600 });
    this.deadlines.get(id)?.cancel();
    this.deadlines.set(
      id,
      this.parts.clock.after(frozenMsMax, () => void this.thawLate(id)),
    );
    try {
      // An interrupted operation repeats the call.
      if ((await agent.ask('guest-fsfreeze-status')) === 'frozen') return true;
      if (Number(await agent.ask('guest-fsfreeze-freeze', {}, freezeMs)) > 0) return true;
    } catch (error) {
      if (!isFailure(error, 'conflict') && !isFailure(error, 'unreachable')) throw error;
      this.parts.log.warn(
        { guest: id },
        `could not freeze the guest's file systems: ${messageOf(error)}`,
      );
    }
    await this.thaw(id);
    return false;
  }

  async thaw(id: string): Promise<void> {
    const agent = fs.existsSync(this.markOf(id)) ? await this.find(id) : undefined;
    await agent?.ask('guest-fsfreeze-thaw');
    this.deadlines.get(id)?.cancel();
    this.deadlines.delete(id);
    fs.rmSync(this.markOf(id), { force: true });
  }

  async thawLate(id: string): Promise<void> {
    try {
      await this.thaw(id);
    } catch (error) {
      this.parts.log.warn(
        { guest: id },
        `could not thaw the guest's file systems: ${messageOf(error)}`,
      );
    }
  }

  private markOf(id: string): string {
    return join(this.parts.folderOf(id), files.frozen);
  }

  /** Undefined unless a program in the guest has opened the agent's port. */
  private async find(id: string): Promise<Agent | undefined> {
    const monitor = await this.parts.find(id);
    const devices = ((await monitor?.run('query-chardev')) ?? []) as {
      readonly label: string;
      readonly 'frontend-open': boolean;
    }[];
    return devices.some((one) => one.label === agentDevice && one['frontend-open'])
      ? new Agent(join(this.parts.folderOf(id), files.agent), this.parts)
      : undefined;
  }

  close(): void {
    for (const deadline of this.deadlines.values()) deadline.cancel();
  }
}

class Agent {
  private readonly path: string;
  private readonly parts: Pick<AgentParts, 'net' | 'clock'>;

  constructor(path: string, parts: Pick<AgentParts, 'net' | 'clock'>) {
    this.path = path;
    this.parts = parts;
  }

  async ask(command: string, input: object = {}, withinMs = answerMs): Promise<unknown> {
    const { net, clock } = this.parts;
    const socket = await connectToGuest(this.path, net);
    const deadline = clock.after(withinMs, () =>
      socket.destroy(
        new Failure(
          'unreachable',
          'agent-silent',
          'The guest agent did not respond. Check that qemu-guest-agent runs in the server',
        ),
      ),
    );
    try {
      const answers = answersOf(socket);
      const id = Math.floor(clock.monotonicMs());
      socket.write(Buffer.of(mark));
      send(socket, 'guest-sync-delimited', { id });
      while ((await nextOf(answers)).return !== id);
      send(socket, command, input);
      const answer = await nextOf(answers);
      if (answer.error === undefined) return answer.return;
      throw new Failure(
        'conflict',
        'agent-refused',
        `The guest agent reported an error: ${answer.error.desc}. Check its log in the server`,
      );
    } finally {
      deadline.cancel();
      socket.destroy();
    }
  }
}

interface Answer {
  readonly return?: unknown;
  readonly error?: { readonly desc?: string };
}

const send = (socket: Socket, execute: string, input: object) =>
  socket.write(`${JSON.stringify({ execute, arguments: input })}\n`);

async function nextOf(answers: AsyncGenerator<Answer>): Promise<Answer> {
  const { value, done } = await answers.next();
  if (done !== true) return value;
  throw new Failure(
    'unreachable',
    'agent-silent',
    'The guest agent closed the connection. Restart qemu-guest-agent in the server',
  );
}

/** One reply per line. Other lines are ignored. */
async function* answersOf(socket: Socket): AsyncGenerator<Answer> {
  let rest = Buffer.alloc(0);
  for await (const chunk of socket as AsyncIterable<Buffer>) {
    rest = Buffer.concat([rest, chunk]);
    for (let end = rest.indexOf(newline); end >= 0; end = rest.indexOf(newline)) {
      const line = rest.subarray(0, end);
      rest = rest.subarray(end + 1);
      yield parse(line.subarray(line.lastIndexOf(mark) + 1));
    }
    if (rest.length > answerBytesMax) return;
  }
}

function parse(line: Buffer): Answer {
  try {
    const value: unknown = JSON.parse(line.toString('utf8'));
    return typeof value === 'object' && value !== null ? value : {};
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    return {};
  }
}
