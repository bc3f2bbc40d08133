/**
 * The corpus goes to `pileus server` and to a real MinIO. Every difference must have its line in
 * docs/operator/migrate.md. It needs `micromamba`.
 */
// @covers proxy/s3
import { hash } from 'node:crypto';
import * as fs from 'node:fs';
import { type IncomingMessage, request } from 'node:http';
import { join } from 'node:path';
import { text as textOf } from 'node:stream/consumers';
import aws4 from 'aws4';
import { XMLParser } from 'fast-xml-parser';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { root, scratchFolder } from '../../support/cloud.ts';
import { MinioServer, rootKeys } from '../../support/minio-server.ts';
import { installPrograms } from '../../support/programs.ts';
import { explanations } from './explanations.ts';
import { corpus, type Sample, starts } from './request-corpus.ts';

const scratch = scratchFolder('minio-differences');
const guide = fs.readFileSync(join(root, 'docs/operator/migrate.md'), 'utf8');
let program: string;

beforeAll(async () => {
  program = join(await installPrograms({ conda: ['minio-server'] }), 'bin/minio');
}, 900_000);
afterAll(() => fs.rmSync(scratch, { recursive: true, force: true }));

function signed(url: string, { line, headers = {}, body = '', signing }: Sample) {
  const [method = '', path = ''] = line.split(' ');
  const all = {
    ...headers,
    host: new URL(url).host,
    ...(/^P/.test(method) && { 'content-length': String(body.length) }),
  };
  if (signing === 'none') return { method, path, headers: all };
  const signer = new aws4.RequestSigner(
    {
      method,
      path,
      headers: all,
      service: 's3',
      region: 'us-east-1',
      signQuery: signing === 'query',
    },
    {
      accessKeyId: rootKeys.access_key,
      secretAccessKey: signing === 'wrong' ? 'wrong secret' : rootKeys.secret_key,
    },
  );
  const { headers: own = {} } = signer.request;
  if (signing === 'curl') {
    signer.prepareRequest();
    delete own['X-Amz-Content-Sha256'];
    own.Authorization = signer.authHeader();
    return { method, path, headers: own };
  }
  if (signing !== 'query') own['X-Amz-Content-Sha256'] = hash('sha256', body);
  const { path: target, headers: sent } = signer.sign();
  return { method, path: target, headers: sent };
}

const parser = new XMLParser({ parseTagValue: false, ignoreDeclaration: true, htmlEntities: true });
/** Their values differ between any two servers or requests. */
const varying =
  /^(date|last-modified|x-amz-(request-id|id-2|version-id)|.*Date|LastModified|Initiated|.*VersionId.*|UploadId|RequestId|HostId|NextContinuationToken)$/;

function flatten(value: unknown, path: string, into: Map<string, string>): void {
  if (typeof value !== 'object' || value === null)
    into.set(path, varying.test(path.replace(/.*\//, '')) ? '…' : String(value));
  else for (const [name, child] of Object.entries(value)) flatten(child, `${path}/${name}`, into);
}

/** The facts of each response: its status, each header with its spelling, and its content. */
async function answersOf(server: MinioServer): Promise<Map<string, Map<string, string>>> {
  const ids = { $UPLOAD: '', $VERSION: '' };
  const answers = new Map<string, Map<string, string>>();
  for (const [name, sample] of Object.entries(corpus)) {
    const line = sample.line.replace(/\$UPLOAD|\$VERSION/, (id) => ids[id as keyof typeof ids]);
    const response = await new Promise<IncomingMessage>((resolve, reject) =>
      request(server.url, { ...signed(server.url, { ...sample, line }), agent: false }, resolve)
        .on('error', reject)
        .end(sample.body),
    );
    const body = (await textOf(response)).replaceAll(server.url, '');
    ids.$UPLOAD = /<UploadId>([^<]+)/.exec(body)?.[1] ?? ids.$UPLOAD;
    ids.$VERSION = String(response.headers['x-amz-version-id'] ?? ids.$VERSION);
    const facts = new Map([['status', String(response.statusCode)]]);
    const isDocument = body.startsWith('<');
    for (const spelt of response.rawHeaders.filter((_, at) => at % 2 === 0)) {
      const header = spelt.toLowerCase();
      const isVarying = varying.test(header) || (isDocument && header === 'content-length');
      facts.set(
        `header ${header}`,
        isVarying ? '…' : String(response.headers[header]).replace(server.url, ''),
      );
      facts.set(`spelling ${header}`, spelt);
    }
    flatten(isDocument ? parser.parse(body) : body, 'body ', facts);
    answers.set(name, facts);
  }
  return answers;
}

/** Of responses with different statuses, only that is compared. A spelling needs both headers. */
function differencesOf(
  name: string,
  theirs: Map<string, string>,
  ours: Map<string, string>,
): string[] {
  const all =
    theirs.get('status') === ours.get('status') ? [...theirs.keys(), ...ours.keys()] : ['status'];
  return [...new Set(all)]
    .filter((fact) => theirs.get(fact) !== ours.get(fact))
    .filter((fact) => !fact.startsWith('spelling') || (theirs.has(fact) && ours.has(fact)))
    .map(
      (fact) =>
        `${name}: ${fact}: ${theirs.get(fact) ?? 'absent'} -> ${ours.get(fact) ?? 'absent'}`,
    );
}

const unused = new Set(explanations);

function unexplained(differences: readonly string[]): string[] {
  return differences.filter((difference) => {
    const found = explanations.find(([pattern]) => pattern.test(difference));
    if (found) unused.delete(found);
    return found === undefined;
  });
}

async function onBoth<T>(name: string, use: (server: MinioServer) => Promise<T>): Promise<T[]> {
  const results: T[] = [];
  for (const [at, command] of [program, undefined].entries()) {
    const server = await MinioServer.create(join(scratch, `${hash('md5', name)}-${at}`), command);
    results.push(await use(server).finally(() => server.stop()));
  }
  return results;
}

test('the responses differ only as the guide says', async () => {
  const [theirs, ours] = await onBoth('requests', async (server) => {
    await server.start();
    return await answersOf(server);
  });
  const differences = Object.keys(corpus).flatMap((name) =>
    differencesOf(name, theirs?.get(name) ?? new Map(), ours?.get(name) ?? new Map()),
  );
  expect(unexplained(differences)).toEqual([]);
}, 300_000);

test.each(Object.entries(starts))(
  'a start with %s',
  { timeout: 300_000 },
  async (name, { env, file }) => {
    const path = join(scratch, 'variables');
    fs.writeFileSync(path, file ?? '');
    const [theirs, ours] = await onBoth(name, async (server) => {
      if (
        (await server.tryStart({ ...env, ...(file && { MINIO_CONFIG_ENV_FILE: path }) })) !==
        undefined
      )
        return 'refused';
      const statuses = [];
      for (const pair of ['minioadmin:minioadmin', 'shop:long#secret', 'shop:long']) {
        const [access_key = '', secret_key = ''] = pair.split(':');
        const s3 = server.client({ access_key, secret_key });
        statuses.push((await s3.send({ method: 'GET', path: '/none/a' })).status);
      }
      return statuses.join(' ');
    });
    expect(unexplained(theirs === ours ? [] : [`${name}: start: ${theirs} -> ${ours}`])).toEqual(
      [],
    );
  },
);

test('each explanation is in the guide, and is needed', () => {
  expect(explanations.filter(([, words]) => !guide.includes(words))).toEqual([]);
  expect([...unused]).toEqual([]);
});
