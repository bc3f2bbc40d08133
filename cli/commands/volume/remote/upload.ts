/**
 * Makes a volume from a disk of this machine, a file or a block device.
 *   1. Inspects the disk as the cloud would, so that it cannot name another file of this machine.
 *   2. Creates the volume under a temporary name, which is all that a killed command leaves.
 *   3. Writes the disk with `qemu-img`, which refuses the disk of a running guest, through a link.
 */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { systemClock } from '#common/clock';
import { Failure } from '#common/failure';
import { waiting } from '#common/mounts/export-device';
import { LinkDaemon } from '#common/mounts/link-daemon';
import { watchDiskFile } from '#common/system/disk-file';
import { ensurePackages, packagesFor } from '#common/system/packages';
import { runTool, tryTool } from '#common/system/tools';
import { detectFormat, fileContent } from '#core/disk-files';
import { inspect } from '#core/disk-files/formats/inspector';
import { qemuFormats } from '#core/disk-files/qemu-img';
import type { CallOptions } from '#server/operator/client';
import { step } from '../../../progress.ts';
import { createVolume, type NewVolume } from './new-volume.ts';
import type { RemoteVolumes } from './remote-volumes.ts';

interface Upload {
  readonly file: string;
  readonly raw: boolean | undefined;
  readonly onProgress: CallOptions['onProgress'];
}

/** Returns the volume's ID. */
export async function uploadDisk(cloud: RemoteVolumes, wanted: NewVolume, upload: Upload) {
  const { name } = wanted;
  const { file, raw, onProgress } = upload;
  if ((await cloud.findNamed(name)) !== undefined)
    throw new Failure(
      'conflict',
      'volume-exists',
      `A volume named ${name} already exists. Choose another name`,
    );
  if (!fs.existsSync(file))
    throw new Failure('missing', 'source-missing', `There is no file ${file}. Check the path`);
  ensurePackages(packagesFor.images, 'making volumes from disk files');
  // QEMU's tools respect the lock of a running guest only for some formats.
  const checkUnchanged = watchDiskFile(file);
  const format = raw === true ? 'raw' : await formatOf(file);
  const diskBytes = await sizeOf(file, format);
  const { size = diskBytes } = wanted;
  if (diskBytes === 0)
    throw new Failure('invalid', 'disk-empty', `${file} is empty. Check the path`);
  if (size < diskBytes)
    throw new Failure(
      'invalid',
      'bad-volume',
      `The disk has ${diskBytes} bytes, more than the volume. Request a larger size`,
    );
  const incomplete = { ...wanted, size, name: `${name}.incomplete` };
  const progress = setInterval(() => onProgress?.(step('Writing the volume')), 500);
  return await createVolume(cloud, incomplete, async (id) => {
    await throughLink(cloud, id, (uri) =>
      runTool(
        [
          'qemu-img',
          'convert',
          '-nW',
          '--target-is-zero',
          '-t',
          'writeback',
          '-f',
          format,
          '-O',
          'raw',
          file,
          uri,
        ],
        waiting,
      ),
    );
    checkUnchanged();
    await cloud.api.send('PUT', `volumes/${id}`, { volume: { name } });
  }).finally(() => clearInterval(progress));
}

/** The format, by QEMU's name for it. */
async function formatOf(file: string): Promise<string> {
  const content = fileContent(file, fs.statSync(file).size || (await sizeOf(file, 'raw')));
  const detected = await detectFormat(content);
  if (detected === 'raw') return detected;
  const format = qemuFormats[detected];
  const message = `${file} has the format ${detected}, which only a machine of the cloud can import. Unpack it first`;
  if (format === undefined) throw new Failure('invalid', 'image-refused', message);
  await sizeOf(file, 'raw');
  await inspect(content.read(0, content.sizeBytes), { virtualBytesMax: Number.MAX_SAFE_INTEGER });
  return format;
}

async function sizeOf(file: string, format: string): Promise<number> {
  const { stdout, failure } = await tryTool([
    'qemu-img',
    'info',
    '--output=json',
    '-f',
    format,
    file,
  ]);
  if (failure === undefined) return Number(JSON.parse(stdout)['virtual-size']);
  const message = `${file} cannot be read: ${failure.message}. If a guest uses it, shut that guest down`;
  throw new Failure('conflict', 'source-changed', message, { cause: failure });
}

async function throughLink(
  { api }: RemoteVolumes,
  id: string,
  write: (uri: string) => Promise<unknown>,
) {
  const created = await api.ensureExport(id, { name: 'upload', tls: true });
  const link = new LinkDaemon(fs.mkdtempSync(join(tmpdir(), 'pileus-upload-')), systemClock);
  // The link would outlive this process.
  const interrupt = () => void link.stop({ force: true });
  process.once('SIGINT', interrupt).once('SIGTERM', interrupt);
  try {
    link.write('source', { ...(await api.addressOf(created)), readOnly: false, isSizeExact: true });
    await link.start();
    await write(`nbd+unix:///?socket=${encodeURI(link.socket)}`);
  } finally {
    process.off('SIGINT', interrupt).off('SIGTERM', interrupt);
    await link.stop();
    await link.remove();
    fs.rmSync(link.folder, { recursive: true });
    await api.deleteExport(id, created.id);
  }
}
