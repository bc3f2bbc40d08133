/**
 * The MinIO services of ten projects, under runc: once with our image, and once with the real MinIO
 * in its place. `PILEUS_TEST_BUNDLE` names an image that is unpacked already.
 */
// @covers cli/minio tools/container
// @needs root mmdebstrap umoci runc openssl

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { root, run, runOk, scratchFolder } from '../../support/cloud.ts';
import { installPrograms } from '../../support/programs.ts';
import { type ComposeService, composeServices } from './compose-services.ts';

const scratch = scratchFolder('minio-compose');
const bundle = process.env.PILEUS_TEST_BUNDLE ?? join(scratch, 'bundle');
const certificates = join(scratch, 'certs');
let minio: string;
let count = 0;

beforeAll(async () => {
  minio = join(await installPrograms({ conda: ['minio-server'] }), 'bin/minio');
  if (!fs.existsSync(bundle)) {
    const layout = join(scratch, 'image');
    await runOk(join(root, 'tools/container/build.sh'), ['--objects', layout], {
      timeoutMs: 900_000,
    });
    await runOk('umoci', ['unpack', '--image', `${layout}:latest`, bundle]);
  }
  fs.writeFileSync(join(scratch, 'hosts'), '127.0.0.1 localhost minio\n');
  fs.mkdirSync(certificates);
  const request = `req -x509 -newkey rsa:2048 -nodes -subj /CN=minio -addext subjectAltName=DNS:minio
    -keyout ${certificates}/private.key -out ${certificates}/public.crt`;
  await runOk('openssl', request.split(/\s+/));
}, 1_200_000);
afterAll(() => fs.rmSync(scratch, { recursive: true, force: true }));

/** The container has a network of its own, with nothing but loopback. */
function specOf(service: ComposeService, data: string, isMinio: boolean): object {
  const { entrypoint, command, uid = 0, volume = '/data' } = service;
  const spec = JSON.parse(fs.readFileSync(join(bundle, 'config.json'), 'utf8'));
  const { args, env } = spec.process as Record<'args' | 'env', string[]>;
  const minioEntry = command[0] === 'minio' ? [] : ['minio'];
  const entry = entrypoint ?? (isMinio ? minioEntry : args.slice(0, args.indexOf('up')));
  const names = service.hasOldVariables
    ? ['ACCESS_KEY', 'SECRET_KEY']
    : ['ROOT_USER', 'ROOT_PASSWORD'];
  const variables = [
    ...names.map((name, at) => `MINIO_${name}=${service.root[at]}`),
    ...Object.entries(service.environment ?? {}).map((pair) => pair.join('=')),
    ...(isMinio ? ['MINIO_UPDATE=off'] : []),
  ];
  const binds = {
    [volume]: data,
    '/etc/hosts': join(scratch, 'hosts'),
    ...(isMinio && { '/usr/local/bin/minio': minio }),
    ...(service.hasCertificate && { '/root/.minio/certs': certificates }),
  };
  const rights = ['CHOWN', 'DAC_OVERRIDE', 'FOWNER', 'SETGID', 'SETUID', 'KILL'];
  const granted = uid === 0 ? rights.map((right) => `CAP_${right}`) : [];
  return {
    ...spec,
    root: { path: join(bundle, 'rootfs') },
    process: {
      ...spec.process,
      terminal: false,
      args: [...entry, ...command],
      env: [...env, ...variables],
      user: { uid, gid: uid },
      capabilities: { bounding: granted, effective: granted, permitted: granted },
    },
    mounts: [
      ...spec.mounts.filter(({ destination }: { destination: string }) => destination !== volume),
      ...['/tmp', '/root'].map((destination) => ({ destination, type: 'tmpfs', source: 'tmpfs' })),
      ...Object.entries(binds).map(([destination, source]) => ({
        ...{ destination, source },
        ...{ type: 'none', options: ['bind', 'rw'] },
      })),
    ],
  };
}

/** `admin-commands.sh` prints these, once. */
const builtIn = 'consoleAdmin|diagnostics|readonly|readwrite|writeonly';

/** One JSON document for each line of `mc --json`. */
const listState = `mc alias set store $URL $ROOT $PASSWORD > /dev/null
  for bucket in $(mc ls store | sed 's/.* //'); do
    echo "{\\"bucket\\": \\"\${bucket%/}\\"}"
    mc --json anonymous get-json store/$bucket
    mc --json version info store/$bucket
  done
  mc --json admin user ls store | sort
  for name in $(mc admin policy ls store | sort | grep -Evx '${builtIn}'); do
    mc --json admin policy info store $name
  done`;

/** Without times or an empty `Sid`, and with lists in one order, since MinIO keeps them as sets. */
function normalized(key: string, value: unknown): unknown {
  if (/Date$/.test(key) || (key === 'Sid' && value === '')) return undefined;
  const byText = (a: unknown, b: unknown) => JSON.stringify(a).localeCompare(JSON.stringify(b));
  if (Array.isArray(value)) return value.toSorted(byText);
  if (/^(Action|Resource)$/.test(key)) return [value];
  const isObject = typeof value === 'object' && value !== null;
  return isObject ? Object.fromEntries(Object.entries(value).sort()) : value;
}

async function outcomeOf(service: ComposeService, isMinio: boolean) {
  const name = `pileus-test-${process.pid}-${++count}`;
  const [folder, data] = [join(scratch, name), join(scratch, name, 'data')];
  fs.mkdirSync(data, { recursive: true });
  fs.chownSync(data, service.uid ?? 0, service.uid ?? 0);
  fs.writeFileSync(join(folder, 'config.json'), JSON.stringify(specOf(service, data, isMinio)));
  const child = spawn('runc', ['run', '--bundle', folder, name], {
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  let log = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (log += text));
  const ended = once(child, 'exit');
  const exec = (script: string) =>
    run('runc', ['exec', name, 'timeout', '120', 'sh', '-ec', script]);
  const [ROOT, PASSWORD] = service.root;
  const URL = `${service.hasCertificate ? 'https' : 'http'}://minio:9000`;
  // As in a container of its own, with the CA that the project mounts there.
  const client = `mkdir -p /tmp/mc; cd /tmp/mc; URL=${URL} ROOT=${ROOT} PASSWORD=${PASSWORD}
    export HOME=/tmp/mc MC_CONFIG_DIR=/tmp/mc/.mc SSL_CERT_FILE=/root/.minio/certs/public.crt`;
  const script = async (text: string) => {
    const { code, stdout, stderr } = await exec(`${client}\n${text}`);
    expect(code, `${stdout}${stderr}\n${log}`).toBe(0);
    return stdout;
  };
  try {
    const check = `${service.healthCheck ?? 'true'} || { sleep 1; false; }`;
    const isHealthy = async () => (await exec(check)).code === 0;
    await until(async () => child.exitCode !== null || (await isHealthy()), Boolean);
    // MinIO passes its own health checks before it accepts keys.
    if (isMinio) await script('until mc alias set store $URL $ROOT $PASSWORD; do sleep 1; done');
    const printed = await script(service.setUp ?? 'true');
    const lines = (await script(listState)).split('\n').filter(Boolean);
    const [bucket] = service.buckets;
    if (bucket !== undefined)
      await script(`mc alias set app $URL ${(service.application ?? service.root).join(' ')}
        echo data > file; mc cp file app/${bucket}/; mc cat app/${bucket}/file | cmp - file`);
    return { printed, state: lines.map((line) => JSON.parse(line, normalized)) };
  } finally {
    await run('runc', ['kill', name, 'KILL']);
    await ended;
  }
}

async function compare(service: ComposeService) {
  const [ours, theirs] = await Promise.all([outcomeOf(service, false), outcomeOf(service, true)]);
  expect(
    ours.state.flatMap(({ bucket }) => (bucket?.includes('/') === false ? bucket : [])),
  ).toEqual(service.buckets);
  expect(ours.state).toEqual(theirs.state);
  return [ours.printed, theirs.printed];
}

test.each(Object.entries(composeServices))('%s', async (_, service) => {
  await compare(service);
});

test('mc admin succeeds and fails where it does with MinIO', async () => {
  const commands = fs.readFileSync(join(import.meta.dirname, 'admin-commands.sh'), 'utf8');
  const [ours, theirs] = await compare({
    command: ['server', '/data'],
    root: ['root', 'root-secret'],
    environment: { MINIO_REGION: 'eu-west-1' },
    healthCheck: 'mc ready local',
    setUp: `mc alias set store $URL $ROOT $PASSWORD\n${commands}`,
    buckets: ['other', 'photos', 'third'],
  });
  expect(ours).toBe(theirs);
});
