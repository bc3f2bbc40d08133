/** The ways in which a project can make the devices hold bytes. */
import fs from 'node:fs';
import { join } from 'node:path';
import { tar } from '../../../core/disk-files/testing/samples.ts';
import { runOk } from '../../support/cloud.ts';
import type { Answer, Tenant } from './tenant.ts';

export interface Turn {
  readonly tenant: Tenant;
  /** Unique. */
  readonly name: string;
  readonly data: Buffer;
  readonly scratch: string;
}

export type Way = (turn: Turn) => Promise<Answer>;

const mib = 2 ** 20;
const sourceBytes = mib / 4;

export async function createBuckets(tenant: Tenant): Promise<void> {
  for (const bucket of ['plain', 'versioned', 'archive']) await tenant.s3('PUT', `/${bucket}`);
  const body = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';
  await tenant.s3('PUT', '/versioned?versioning', { body });
  await tenant.swift('PUT', '/history', { headers: { 'x-history-location': 'archive' } });
  await tenant.s3('PUT', '/plain/source', { body: tenant.random.bytes(sourceBytes) });
}

const fromSource = { headers: { 'x-amz-copy-source': '/plain/source' } };

/** Starts an upload with one part, and returns the upload's path unless that was refused. */
async function upload({ tenant, name }: Turn, part: Parameters<Tenant['s3']>[2]) {
  const started = await tenant.s3('POST', `/plain/${name}?uploads`);
  if (!started.isAccepted) return { ...started, path: '' };
  const path = `/plain/${name}?uploadId=${/<UploadId>(\w+)/.exec(started.text)?.[1]}`;
  return { ...(await tenant.s3('PUT', `${path}&partNumber=1`, part)), path };
}

async function twice(write: () => Promise<Answer>): Promise<Answer> {
  await write();
  return await write();
}

/** Sends a body that is too large to be buffered, so a refusal comes after some of it is stored. */
async function withoutLength({ tenant, data }: Turn, send: (body: Buffer[]) => Promise<Answer>) {
  const answer = await send([data, data, data]);
  if (!answer.isAccepted && 3 * data.length > mib) tenant.discardedBytes += 3 * data.length;
  return answer;
}

export const objectWays: Readonly<Record<string, Way>> = {
  object: ({ tenant, name, data }) => tenant.s3('PUT', `/plain/${name}`, { body: data }),
  'inline object with metadata and tags': ({ tenant, name, data }) =>
    tenant.s3('PUT', `/plain/${name}`, {
      body: data.subarray(0, 60_000),
      headers: { 'x-amz-meta-note': 'n'.repeat(1_900), 'x-amz-tagging': `tag=${'t'.repeat(200)}` },
    }),
  'empty object': ({ tenant, name }) => tenant.swift('PUT', `/plain/${name}`, { body: '' }),
  version: ({ tenant, data }) => tenant.s3('PUT', '/versioned/same', { body: data }),
  'version through Swift': ({ tenant, data }) =>
    tenant.swift('PUT', '/versioned/same', { body: data }),
  'version behind a delete marker': async ({ tenant, name, data }) => {
    const answer = await tenant.s3('PUT', `/versioned/${name}`, { body: data });
    await tenant.s3('DELETE', `/versioned/${name}`);
    return answer;
  },
  copy: ({ tenant, name }) => tenant.s3('PUT', `/plain/${name}`, fromSource),
  'copy through Swift': ({ tenant }) =>
    tenant.swift('COPY', '/plain/source', { headers: { destination: 'versioned/copy' } }),
  'unfinished upload': (turn) => upload(turn, { body: turn.data }),
  'copied part': (turn) => upload(turn, fromSource),
  'completed upload': async (turn) => {
    const part = await upload(turn, { body: turn.data });
    if (!part.isAccepted) return part;
    const body = `<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>${part.headers.etag}</ETag></Part></CompleteMultipartUpload>`;
    return await turn.tenant.s3('POST', part.path, { body });
  },
  'aborted upload': async (turn) => {
    const part = await upload(turn, { body: turn.data });
    if (!part.isAccepted) return part;
    turn.tenant.discardedBytes += turn.data.length;
    return await turn.tenant.s3('DELETE', part.path);
  },
  'upload without a length': (turn) =>
    withoutLength(turn, (body) => turn.tenant.swift('PUT', `/plain/${turn.name}`, { body })),
  'archived version': async ({ tenant, name, data }) => {
    const answer = await twice(() => tenant.swift('PUT', `/history/${name}`, { body: data }));
    // The archive gets a copy, and the original is replaced.
    if (answer.isAccepted) tenant.discardedBytes += data.length;
    return answer;
  },
  'large object': async ({ tenant, name, data }) => {
    const segment = await tenant.swift('PUT', `/archive/${name}`, { body: data });
    if (!segment.isAccepted) return segment;
    const body = JSON.stringify([{ path: `archive/${name}` }, { data: data.toString('base64') }]);
    return await tenant.swift('PUT', `/plain/${name}?multipart-manifest=put`, { body });
  },
  'extracted archive': ({ tenant, name, data }) =>
    tenant.swift('PUT', '/versioned?extract-archive=tar', {
      body: tar([data, data].map((each) => ({ name, data: each }))),
    }),
};

async function image(
  { tenant }: Turn,
  { format = 'raw', to = 'file' },
  body: Buffer | Buffer[],
): Promise<Answer> {
  const spec = JSON.stringify({ disk_format: format, container_format: 'bare' });
  const { id } = JSON.parse((await tenant.image('POST', '/images', spec)).text);
  return await tenant.image('PUT', `/images/${id}/${to}`, body);
}

export const imageWays: Readonly<Record<string, Way>> = {
  'raw image': async (turn) => {
    const answer = await image(turn, {}, turn.data);
    // Its volume replaces its file.
    if (answer.isAccepted) turn.tenant.discardedBytes += turn.data.length;
    return answer;
  },
  'staged image': (turn) => withoutLength(turn, (body) => image(turn, { to: 'stage' }, body)),
  'compressed image': async (turn) => {
    const [raw, qcow2] = [join(turn.scratch, `${turn.name}.raw`), join(turn.scratch, turn.name)];
    fs.writeFileSync(raw, Buffer.alloc(3 * mib, turn.name));
    await runOk('qemu-img', ['convert', '-c', '-f', 'raw', '-O', 'qcow2', raw, qcow2]);
    fs.rmSync(raw);
    return await image(turn, { format: 'qcow2' }, fs.readFileSync(qcow2));
  },
};
