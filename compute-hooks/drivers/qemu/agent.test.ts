/** The guest agent client, against agents that follow the protocol and agents that do not. */
import * as fs from 'node:fs';
import { createServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { silentLogger, systemClock, systemNet } from '#common';
import { Agents } from './agent.ts';
import type { Monitor } from './monitor.ts';

const id = '5f0c3c56-3a0e-4d54-9a53-0d7a2b1f9e11';
let folder: string;
let server: Server;
let isOpen: boolean;
let asked: string[];
let answer: (command: string, input: Record<string, unknown>) => string;

beforeEach(async () => {
  folder = fs.mkdtempSync(join(tmpdir(), 'pileus-agent-'));
  fs.mkdirSync(join(folder, 'run'));
  [isOpen, asked] = [true, []];
  server = createServer((socket) => {
    socket.on('data', (chunk) => {
      const line = chunk.toString('latin1').replace('\xff', '');
      const { execute, arguments: input } = JSON.parse(line);
      if (execute === 'guest-sync-delimited') {
        socket.write(
          Buffer.from(`{"return": "left over"}\n\xff{"return": ${input.id}}\n`, 'latin1'),
        );
        return;
      }
      asked.push(execute);
      const said = answer(execute, input);
      if (said === '') socket.destroy();
      else socket.write(`${said}\n`);
    });
  });
  await systemNet.listen(server, { path: join(folder, 'run', 'agent') });
});
afterEach(() => {
  server.close();
  fs.rmSync(folder, { recursive: true });
});

const open = () =>
  new Agents({
    net: systemNet,
    clock: systemClock,
    log: silentLogger,
    folderOf: () => folder,
    find: async () =>
      ({ run: async () => [{ label: 'agent', 'frontend-open': isOpen }] }) as unknown as Monitor,
  });

test("a password reaches the agent, and the agent's refusal is reported", async () => {
  const agents = open();
  answer = (_command, { username, password }) =>
    username === 'root' && password === Buffer.from('geheim').toString('base64')
      ? '{"return": {}}'
      : '{"error": {"class": "GenericError", "desc": "no such user"}}';
  await agents.setPassword(id, 'root', 'geheim');
  const refused = agents.setPassword(id, 'nobody', 'geheim');
  await expect(refused).rejects.toMatchObject({ code: 'agent-refused', kind: 'conflict' });
  answer = () => '';
  const hungUp = agents.setPassword(id, 'root', 'geheim');
  await expect(hungUp).rejects.toMatchObject({ code: 'agent-silent' });
  isOpen = false;
  const missing = agents.setPassword(id, 'root', 'geheim');
  await expect(missing).rejects.toMatchObject({ code: 'agent-missing', kind: 'conflict' });
});

test('a guest that an earlier process froze is thawed by the next process', async () => {
  let state = 'thawed';
  answer = (command) => {
    if (command === 'guest-fsfreeze-status') return JSON.stringify({ return: state });
    state = command === 'guest-fsfreeze-freeze' ? 'frozen' : 'thawed';
    return '{"return": 1}';
  };
  const first = open();
  expect([await first.freeze(id), await first.freeze(id)]).toEqual([true, true]);
  first.close();
  const next = open();
  await next.thawLate(id);
  expect(state).toBe('thawed');
  asked = [];
  await next.thaw(id);
  expect(asked).toEqual([]);
});

test('a guest is thawed if its freeze fails partway', async () => {
  answer = (command) =>
    command === 'guest-fsfreeze-freeze'
      ? '{"error": {"class": "GenericError", "desc": "failed to freeze /"}}'
      : '{"return": "thawed"}';
  expect(await open().freeze(id)).toBe(false);
  expect(asked.at(-1)).toBe('guest-fsfreeze-thaw');
});
