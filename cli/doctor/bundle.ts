/** The support bundle: a cloud's logs and state, without secrets, user data or users' names. */

import * as fs from 'node:fs';
import * as os from 'node:os';
import { join, relative } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createGzip } from 'node:zlib';
import { pack } from 'tar-stream';
import { messageOf, systemCodeOf } from '#common';
import { openDescriptor } from '#common/system/descriptor';
import type { CallName } from '#core/control/calls/call-table';
import { type DataFolder, findRunningPid } from '#membership/folder/data-folder';
import { version } from '#membership/version';
import { call } from '#server/operator/client';
import type { Finding } from './finding.ts';
import { redactorOf } from './redactor.ts';

/** Only the end of each log is included. */
const logBytesMax = 4 * 1024 * 1024;

export async function writeBundle(
  folder: DataFolder,
  path: string,
  findings: readonly Finding[],
): Promise<void> {
  const redact = redactorOf(folder);
  const texts = new Map<string, string>([
    ['findings.json', json(findings.filter(({ resource }) => resource === undefined))],
    ['machine.json', json(machine())],
    ['files.txt', listing(folder)],
  ]);
  for (const name of [
    'pileus.json',
    'settings.yaml',
    'settings.local.yaml',
    'policy.yaml',
    'ring/map.json',
  ])
    if (fs.existsSync(folder.path(name)))
      texts.set(name, fs.readFileSync(folder.path(name), 'utf8'));
  if (findRunningPid(folder) !== undefined)
    for (const name of ['status', 'operation-list', 'network-status', 'ring-status'] as const)
      texts.set(`${name}.json`, await answer(folder, name));
  for (const log of logsBelow(folder)) texts.set(relative(folder.root, log), endOf(log));

  const tar = pack();
  for (const [name, text] of texts) tar.entry({ name: `pileus-report/${name}` }, redact(text));
  tar.finalize();
  await pipeline(tar, createGzip(), fs.createWriteStream(path, { mode: 0o600 }));
}

const json = (value: unknown): string => `${JSON.stringify(value, null, 2)}\n`;

/** A failed call is recorded, since a bundle matters most when the cloud is broken. */
const answer = (folder: DataFolder, name: CallName): Promise<string> =>
  call(folder, name).then(json, (error: unknown) => json({ failed: messageOf(error) }));

const machine = () => ({
  version,
  node: process.version,
  system: `${os.type()} ${os.release()} ${os.arch()}`,
  processors: os.cpus().length,
  memoryBytes: os.totalmem(),
  freeBytes: os.freemem(),
  debian: fs.existsSync('/etc/debian_version')
    ? fs.readFileSync('/etc/debian_version', 'utf8').trim()
    : undefined,
  hasKvm: fs.existsSync('/dev/kvm'),
});

function logsBelow(folder: DataFolder): string[] {
  return ['log', 'run'].flatMap((part) => {
    const top = folder.path(part);
    if (!fs.existsSync(top)) return [];
    const names = fs.readdirSync(top, { recursive: true, encoding: 'utf8' });
    return names.filter((name) => name.endsWith('.log')).map((name) => join(top, name));
  });
}

function endOf(path: string): string {
  using file = openDescriptor(path, 'r');
  const { size } = fs.fstatSync(file.fd);
  const bytes = Buffer.alloc(Math.min(size, logBytesMax));
  const read = fs.readSync(file.fd, bytes, 0, bytes.length, size - bytes.length);
  return bytes.toString('utf8', 0, read);
}

/** Names and sizes down to the devices' own folders. */
function listing(folder: DataFolder, path = folder.root, depth = 0): string {
  const lineOf = (entry: string) => {
    const name = relative(folder.root, entry);
    try {
      const stats = fs.lstatSync(entry, { throwIfNoEntry: false });
      if (stats === undefined) return '';
      const line = `${(stats.mode & 0o7777).toString(8)} ${stats.uid} ${stats.size} ${name}\n`;
      return stats.isDirectory() && depth < 2 ? line + listing(folder, entry, depth + 1) : line;
    } catch (error) {
      // A damaged disk is a reason to make a bundle.
      const code = systemCodeOf(error);
      if (code === undefined) throw error;
      return `${code} ${name}\n`;
    }
  };
  return fs
    .readdirSync(path)
    .toSorted()
    .map((name) => lineOf(join(path, name)))
    .join('');
}
