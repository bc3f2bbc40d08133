/**
 * Serves iPXE and the ramdisk in the provisioning network. A node is identified by the port that
 * its request came through, so it gets only its own job and image.
 *
 *   GET  /boot.ipxe, /JOB/vmlinuz, /JOB/initrd.gz, /JOB/job
 *   GET  /JOB/N    chunk N of the image, as gzip, whose CRC covers the transfer
 *   POST /JOB/heartbeat, /JOB/report
 */
import * as fs from 'node:fs';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createGzip } from 'node:zlib';
import { isValidHost, messageOf } from '#common';
import { findRow, updateRows } from '#core/state';
import { type BareMetalCore, getNode, type ImageDisk } from './core.ts';
import { chunkBytes, type Job, renderJob } from './jobs.ts';

export interface BootRequest {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly portId: string;
}

const reportBytesMax = 16_384;

export async function serveBoot(core: BareMetalCore, exchange: BootRequest): Promise<void> {
  const { response, portId } = exchange;
  try {
    if (!(await answer(core, exchange))) response.writeHead(404).end();
  } catch (error) {
    core.log.warn({ port: portId }, `a request of a deploy ramdisk failed: ${messageOf(error)}`);
    response.destroy();
  }
}

async function answer(
  core: BareMetalCore,
  { request, response, portId }: BootRequest,
): Promise<boolean> {
  const port = await findRow(core.db, 'baremetal_port', { uuid: portId });
  const node = port && (await getNode(core.db, port.node_uuid));
  if (port === undefined || !node?.job_json) return false;
  const job = JSON.parse(node.job_json) as Job;
  const [, jobId, name = ''] = (request.url ?? '').split('/');
  const { host = '' } = request.headers;
  if (jobId === 'boot.ipxe' && isValidHost(host))
    response.end(bootScript(`http://${host}/${job.id}`, port.address));
  else if (jobId !== job.id) return false;
  else if (name === 'job') response.end(renderJob(node, job));
  else if (name === 'vmlinuz' || name === 'initrd.gz') {
    const path = join(await core.parts.ramdisk(), name);
    response.setHeader('content-length', fs.statSync(path).size);
    await pipeline(fs.createReadStream(path), response);
  } else if (job.image && /^\d+$/.test(name) && Number(name) * chunkBytes < job.image.sizeBytes)
    await pipeline(readChunk(core, job.image, Number(name)), createGzip({ level: 1 }), response);
  else if (request.method === 'POST' && (name === 'heartbeat' || name === 'report')) {
    const changes =
      name === 'report' ? { report: await readReport(request) } : { heartbeat_at_us: core.nowUs() };
    await core.change(async (transaction) => {
      await updateRows(
        transaction,
        'baremetal_node',
        { uuid: node.uuid, operation_id: job.id },
        changes,
      );
      if (name === 'report') await core.parts.operations.wakeOperation(job.id, transaction);
    });
    response.end();
  } else return false;
  return true;
}

/** The loop outlasts a restart of the controller. */
const bootScript = (url: string, mac: string): string => `#!ipxe
:retry
imgfree
kernel --timeout 30000 ${url}/vmlinuz initrd=initrd.gz console=tty0 console=ttyS0,115200 quiet panic=10 no_timer_check cryptomgr.notests job_url=${url} boot_mac=${mac} && initrd --timeout 30000 ${url}/initrd.gz && boot ||
sleep 3
goto retry
`;

async function* readChunk(
  core: BareMetalCore,
  image: ImageDisk,
  index: number,
): AsyncIterable<Uint8Array> {
  const offset = index * chunkBytes;
  const length = Math.min(chunkBytes, image.sizeBytes - offset);
  for await (const part of core.parts.images.read(image.volumeId, { offset, length }))
    yield typeof part === 'number' ? Buffer.alloc(part) : part;
}

async function readReport(request: IncomingMessage): Promise<string> {
  let text = '';
  for await (const chunk of request) {
    text += String(chunk);
    if (text.length > reportBytesMax) throw new Error(`its report exceeds ${reportBytesMax} bytes`);
  }
  return text.replaceAll(/[^\n -~]/g, '');
}
