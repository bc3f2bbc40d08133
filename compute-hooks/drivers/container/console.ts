/** The terminal of a container's first process, which conmon logs and serves. */
import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { Duplex } from 'node:stream';
import { toolEnvironment } from '#common/system/tools';
import { readConsole } from '../qemu/console-log.ts';
import type { Container } from './layout.ts';

export const logFile = ({ folder }: Container): string => join(folder, 'console.log');

/** Each record is `TIME STREAM F TEXT` for a full line, or has `P` for part of one. */
export function readLog(container: Container, bytesMax: number): Buffer {
  const records = readConsole(logFile(container), 2 * bytesMax + 8_192).toString('latin1');
  const texts = records.split('\n').map((record) => {
    const [, kind, text = ''] = /^\S+ std(?:out|err) ([FP]) (.*)$/s.exec(record) ?? [];
    return kind === 'F' ? `${text.replace(/\r$/, '')}\n` : text;
  });
  const log = Buffer.from(texts.join(''), 'latin1');
  return log.subarray(Math.max(0, log.length - bytesMax));
}

/** conmon's prefix of each output packet. Terminals ignore it, so every one is dropped. */
const outputMark = 2;

/** Node cannot connect to a SOCK_SEQPACKET socket. */
export function attachTerminal(container: Container): Duplex {
  const relay = spawn('socat', ['-b', '16384', '-', 'UNIX-CONNECT:attach,type=5'], {
    cwd: container.path(),
    env: toolEnvironment,
    stdio: ['pipe', 'pipe', 'ignore'],
  });
  const terminal = new Duplex({
    allowHalfOpen: false,
    read: () => relay.stdout.resume(),
    write: (chunk, _encoding, done) => relay.stdin.write(chunk, done),
    final: (done) => relay.stdin.end(done),
    destroy: (error, done) => {
      relay.kill('SIGKILL');
      relay.stdout.destroy();
      done(error);
    },
  });
  relay.stdout.on('data', (chunk: Buffer) => {
    if (!terminal.push(chunk.filter((byte) => byte !== outputMark))) relay.stdout.pause();
  });
  relay.stdout.once('end', () => terminal.push(null));
  relay.on('error', (error) => terminal.destroy(error));
  relay.stdin.on('error', (error) => terminal.destroy(error));
  return terminal;
}
