/**
 * Converts an inspected image to a raw disk, or the reverse, with `qemu-img`. The child has no
 * privileges and no network, and its address space, CPU time and file size are limited.
 *
 *  1. The input is written to a scratch file, and an empty output file is created.
 *  2. The child gets both as open descriptors (`/dev/fd/3`, `/dev/fd/4`), and never a path.
 *  3. The output is streamed to the caller. Both files are removed, also after a failure.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import { constants, createReadStream } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { Failure } from '#common';
import { asJob, type CgroupLimits } from '#common/confinement/cgroups';
import { installAdvice } from '#common/system/distribution';
import { lengthOfRun, type SparseBytes } from '#common/system/sparse';
import { runTool, tryTool } from '#common/system/tools';
import type { ImageSettings } from '#core/schemas/image/settings';
import { isQcow2Whole } from './formats/qcow2-end.ts';
import { isVhdxWhole } from './formats/vhdx-end.ts';
import { isVmdkWhole } from './formats/vmdk-end.ts';
import type { ScratchSpace } from './scratch-space.ts';

export type ConverterSettings = Pick<
  ImageSettings,
  'convertTimeoutMs' | 'convertMemoryBytesMax' | 'convertBytesMax'
>;

export type QemuFormat = 'qcow2' | 'vdi' | 'vpc' | 'vhdx' | 'vmdk';

export const qemuFormats: Readonly<Partial<Record<string, QemuFormat>>> = {
  qcow2: 'qcow2',
  vdi: 'vdi',
  vhd: 'vpc',
  vhdx: 'vhdx',
  vmdk: 'vmdk',
};

/** Matches each format's native tools. A VHD would otherwise be rounded up to cylinders. */
const written: Readonly<Record<QemuFormat, readonly string[]>> = {
  qcow2: [],
  vdi: [],
  vpc: ['-o', 'subformat=dynamic,force_size=on'],
  vhdx: [],
  vmdk: ['-o', 'subformat=streamOptimized'],
};

export interface Conversion {
  /** Names the scratch files. */
  readonly id: string;
  /** Always explicit, so that `qemu-img` never probes the format. */
  readonly format: QemuFormat;
  readonly bytes: SparseBytes;
  readonly diskBytes: number;
  readonly signal?: AbortSignal;
}

type Use<T, Result = AsyncIterable<Buffer>> = (result: Result) => Promise<T>;

export interface Converter {
  convert<T>(conversion: Conversion, use: Use<T, SparseBytes>): Promise<T>;
  wrap<T>(conversion: Conversion, use: Use<T>): Promise<T>;
}

/** For every tool that reads a tenant's image. */
export const toolLimits = (
  settings: Pick<ImageSettings, 'convertMemoryBytesMax'>,
): CgroupLimits => ({
  memoryBytes: settings.convertMemoryBytesMax,
  cpus: 2,
  tasks: 512,
});

/** The user and group `nobody`, as which the child runs if this process is root. */
const nobodyId = 65_534;

export function qemuImgConverter(scratch: ScratchSpace, settings: ConverterSettings): Converter {
  const stored = async <T>(conversion: Conversion, use: Use<T, FileConversion>): Promise<T> => {
    if (conversion.diskBytes > settings.convertBytesMax)
      throw refused(
        `its disk is larger than ${settings.convertBytesMax} bytes. Use the raw format`,
      );
    return await scratch.within(
      `${conversion.id}.image`,
      conversion.signal,
      async ({ folder, signal }) => {
        const file = { ...conversion, source: join(folder, 'source'), signal };
        await writeFile(file.source, file, settings.convertBytesMax);
        return await use(file);
      },
    );
  };
  return {
    convert: (conversion, use) =>
      stored(conversion, async (file) => await use(await convertFile(file, settings))),
    wrap: (conversion, use) =>
      stored(conversion, async (file) => {
        const options = ['-f', 'raw', '-O', file.format, ...written[file.format], inputPath];
        const target = await runLimited(file, settings, { options });
        return await use(createReadStream(target, { highWaterMark }));
      }),
  };
}

/** `source` is an inspected scratch file. The output is written beside it. */
type FileConversion = Omit<Conversion, 'id' | 'bytes'> & { readonly source: string };

export async function convertFile(
  file: FileConversion,
  settings: ConverterSettings,
): Promise<SparseBytes> {
  const { format, diskBytes } = file;
  // Without `backing: null`, QEMU would open a parent that the inspector has missed.
  const opened = {
    driver: format,
    backing: null,
    // QEMU would trust the geometry of most VHDs, which omits the end of the disk.
    ...(format === 'vpc' && { force_size_calc: 'current_size' }),
    file: { driver: 'file', filename: inputPath },
  };
  const name = `json:${JSON.stringify(opened)}`;
  await refuseTruncated(file, settings, name);
  const options = ['-n', '--target-is-zero', '-f', format, '-O', 'raw', name];
  return readSparse(await runLimited(file, settings, { options, outBytes: diskBytes }), diskBytes);
}

/** QEMU reads zeros beyond the end of a file, so every extent must lie within the file. */
async function refuseTruncated(file: FileConversion, settings: ConverterSettings, name: string) {
  const { source, format } = file;
  await using input = await open(source);
  const { size } = await input.stat();
  // The inspector has found the footer of a VHD.
  if (format === 'vpc') return;
  if (format === 'vhdx' && size % 512 !== 0) throw truncated();
  const options = ['--output=json', '-f', format, name];
  await using map = await open(await runLimited(file, settings, { command: 'map', options }));
  if (format === 'qcow2' && !(await isQcow2Whole(input, size))) throw truncated();
  if (format === 'vhdx' && !(await isVhdxWhole(input, size, file.diskBytes))) throw truncated();
  if (format === 'vmdk' && !(await isVmdkWhole(input, size))) throw truncated();
  for await (const line of map.readLines()) {
    const [, length, offset] = /"length": (\d+).*"data": true.*"offset": (\d+)/.exec(line) ?? [];
    if (Number(offset) + Number(length) > size) throw truncated();
  }
}

const truncated = (): Failure => refused('its file is truncated. Copy or download it again');

/** Returns the path of the output. */
async function runLimited(conversion: FileConversion, settings: ConverterSettings, way: Way) {
  const { source } = conversion;
  const target = join(dirname(source), 'target');
  await asJob(toolLimits(settings), (limited) =>
    run({ source, target, conversion, settings, way, limited }),
  );
  return target;
}

const inputPath = '/dev/fd/3';
const highWaterMark = 1 << 20;

/** Bounds the list of extents, however fragmented the file is. */
const mapWindowBytes = 2 ** 30;

interface Extent {
  readonly start: number;
  readonly length: number;
  readonly zero: boolean;
}

/**
 * Node cannot seek to holes, so `qemu-img` lists the holes. With `-f raw`, `qemu-img` parses
 * nothing.
 */
export async function* readSparse(path: string, sizeBytes: number): SparseBytes {
  for (let at = 0; at < sizeBytes; at += mapWindowBytes) {
    const window = [
      `--start-offset=${at}`,
      `--max-length=${Math.min(mapWindowBytes, sizeBytes - at)}`,
    ];
    const stdout = await runTool(
      ['/usr/bin/qemu-img', 'map', '-f', 'raw', '--output=json', ...window, path],
      { outputBytesMax: 64 * 2 ** 20, timeoutMs: Infinity },
    );
    for (const { start, length, zero } of JSON.parse(stdout) as Extent[]) {
      if (zero) yield length;
      else yield* createReadStream(path, { start, end: start + length - 1, highWaterMark });
    }
  }
}

interface Way {
  /** The default is `convert`. `map` prints into the output file. */
  readonly command?: 'map';
  /** The options end with the input file. */
  readonly options: readonly string[];
  /** The size of the output file, if it is known in advance. */
  readonly outBytes?: number;
}

/** Returns the file's length. */
export async function writeFile(
  path: string,
  { bytes, signal }: Pick<Conversion, 'bytes' | 'signal'>,
  bytesMax: number,
): Promise<number> {
  const file = await open(path, 'w', 0o600);
  let at = 0;
  try {
    for await (const chunk of bytes) {
      signal?.throwIfAborted();
      if (at + lengthOfRun(chunk) > bytesMax)
        throw refused(`its file is larger than ${bytesMax} bytes. Use the raw format`);
      // Zeros are left as holes. A write that fills the disk is short, and only the next write
      // fails.
      if (typeof chunk !== 'number' && !isZero(chunk))
        for (let done = 0; done < chunk.length;)
          done += (await file.write(chunk, done, chunk.length - done, at + done)).bytesWritten;
      at += lengthOfRun(chunk);
    }
    await file.truncate(at);
    return at;
  } finally {
    await file.close();
  }
}

const zeros = Buffer.alloc(1 << 20);

const isZero = (chunk: Uint8Array): boolean =>
  chunk.length <= zeros.length && zeros.compare(chunk, 0, chunk.length, 0, chunk.length) === 0;

interface Run {
  readonly source: string;
  readonly target: string;
  readonly conversion: FileConversion;
  readonly settings: ConverterSettings;
  readonly way: Way;
  /** The prefix that joins the job's cgroup. */
  readonly limited: readonly string[];
}

async function run({ source, target, conversion, settings, way, limited }: Run): Promise<void> {
  const root = process.getuid?.() === 0;
  const input = await open(source, 'r');
  let output: FileHandle | undefined;
  try {
    output = await open(target, constants.O_RDWR | constants.O_CREAT | constants.O_TRUNC, 0o600);
    await output.truncate(way.outBytes ?? 0);
    // The child reopens the files through `/dev/fd`, as the unprivileged user.
    if (root) for (const file of [input, output]) await file.chown(nobodyId, nobodyId);
    const isMap = way.command === 'map';
    const words = isMap ? ['map', ...way.options] : ['convert', ...way.options, '/dev/fd/4'];
    const command = await jailed(settings, ['/usr/bin/qemu-img', ...words]);
    const [program = '', ...args] = [...limited, ...command];
    const child = spawn(program, args, {
      stdio: ['ignore', isMap ? output.fd : 'ignore', 'pipe', input.fd, output.fd],
      env: { MALLOC_ARENA_MAX: '2' },
      cwd: '/',
      timeout: settings.convertTimeoutMs,
      killSignal: 'SIGKILL',
      ...(conversion.signal === undefined ? {} : { signal: conversion.signal }),
    });
    await endOf(child);
  } finally {
    await output?.close();
    await input.close();
  }
}

/** Wraps the command in tools that drop its privileges. Each tool execs the next. */
export async function jailed(
  settings: ConverterSettings,
  command: readonly string[],
): Promise<string[]> {
  const root = process.getuid?.() === 0;
  const limits = [
    '/usr/bin/prlimit',
    `--as=${settings.convertMemoryBytesMax}`,
    `--cpu=${Math.ceil(settings.convertTimeoutMs / 1000)}`,
    `--fsize=${settings.convertBytesMax}`,
    // Each thread reserves the whole stack limit as address space.
    ...['--nofile=64', '--core=0', '--stack=2097152'],
    ...command,
  ];
  const drop = root
    ? [`--reuid=${nobodyId}`, `--regid=${nobodyId}`, '--clear-groups', '--bounding-set=-all']
    : [];
  const unprivileged = ['/usr/bin/setpriv', ...drop, '--no-new-privs', ...limits];
  const apart = root ? ['--net', '--ipc'] : ['--user', '--net', '--ipc'];
  if (!(await mayUnshare(apart))) return ['/usr/bin/env', ...unprivileged];
  return ['/usr/bin/unshare', ...apart, ...unprivileged];
}

const known = new Map<string, Promise<boolean>>();

/** Some kernels and containers forbid new namespaces. The result is cached. */
function mayUnshare(apart: readonly string[]): Promise<boolean> {
  const key = apart.join(' ');
  return known.getOrInsertComputed(key, () =>
    tryTool(['/usr/bin/unshare', ...apart, '/bin/true'], { timeoutMs: 5_000 }).then(
      ({ failure }) => failure === undefined,
    ),
  );
}

async function endOf(child: ChildProcess): Promise<void> {
  let complaint = '';
  child.stderr?.on('data', (text: Buffer) => {
    if (complaint.length < 1000) complaint += text.toString('utf8');
  });
  await new Promise<void>((resolve, reject) => {
    child.on('error', (error) => {
      const missing = 'code' in error && error.code === 'ENOENT';
      reject(missing ? toolMissing() : refused(error.message));
    });
    child.on('close', (code, signal) => {
      if (code === 0) resolve();
      else if (code === 127 || /qemu-img: No such file/.test(complaint)) reject(toolMissing());
      else if (signal === 'SIGABRT')
        // `qemu-img` aborts when it cannot get a thread or memory. The image is not at fault.
        reject(
          new Failure(
            'busy',
            'conversion-aborted',
            `qemu-img aborted the image conversion: ${complaint.slice(0, 300).trim()}. Retry, or convert the file to the raw format yourself`,
          ),
        );
      else
        reject(
          refused(
            `qemu-img ended with ${signal ?? code}: ${complaint.slice(0, 300).trim()}. The file may be truncated or damaged. Check it with qemu-img check`,
          ),
        );
    });
  });
}

const refused = (reason: string): Failure =>
  new Failure('invalid', 'conversion-failed', `The image cannot be converted: ${reason}`, {
    facts: { reason },
  });

const toolMissing = (): Failure =>
  new Failure('missing', 'tool-missing', `qemu-img is missing; ${installAdvice('images')}`, {
    facts: {
      reason: `qemu-img is missing; ${installAdvice('images')}`,
    },
  });
