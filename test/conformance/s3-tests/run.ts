/**
 * Runs Ceph's s3-tests against a cloud:
 *
 *   node test/conformance/s3-tests/run.ts FOLDER [arguments of pytest…]
 *
 * FOLDER is a checkout of github.com/ceph/s3-tests. Exits with 1 if a failure is not in
 * `expected-failures.txt`. It needs python3-venv.
 */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { installPythonPackages } from '#common/testing/program-cache';
import { run, scratchFolder, TestCloud } from '../../support/cloud.ts';
import { Keystone } from '../../support/keystone.ts';

const packages =
  'PyYAML boto3 munch gevent isodate requests pytz httplib2 lxml pytest pytest-timeout';
const files = ['s3', 'headers', 'iam', 'sts'].map((name) => `s3tests/functional/test_${name}.py`);

/** These need Ceph's own features, its accelerated lifecycle clock, or a Keycloak server. */
const skippedMarks = [
  ...['lifecycle_expiration', 'lifecycle_transition', 'cloud_transition', 'cloud_restore'],
  ...['bucket_logging', 'appendobject', 's3website', 'webidentity_test', 'abac_test'],
];

/** Each section's user is a member of a project of its own. */
async function userSection(keystone: Keystone, section: string): Promise<string> {
  const name = section.replaceAll(' ', '-');
  const user = { project: name, name, password: 'testing', role: 'member' };
  const { projectId, access, secret } = await keystone.createS3Key(user);
  return [
    ...[`[${section}]`, `display_name = ${name}`, `user_id = ${projectId}`],
    ...[`email = ${name}@example.test`, `access_key = ${access}`, `secret_key = ${secret}`],
    ...[`tenant = ${projectId}`, 'api_name = us-east-1'],
  ].join('\n');
}

async function configuration(cloud: TestCloud): Promise<string> {
  const { hostname, port } = new URL(cloud.info.endpoints.s3);
  const keystone = await Keystone.open(cloud.info);
  const lines = [
    ...['[DEFAULT]', `host = ${hostname}`, `port = ${port}`, 'is_secure = False'],
    ...['[fixtures]', 'bucket prefix = pileus-{random}-'],
  ];
  for (const section of ['s3 main', 's3 alt', 's3 tenant', 'iam', 'iam root', 'iam alt root'])
    lines.push(await userSection(keystone, section));
  return `${lines.join('\n')}\n`;
}

function report(output: string): void {
  const named = (outcomes: string) =>
    [...output.matchAll(new RegExp(`^(?:${outcomes}) s3tests/functional/(\\S+)`, 'gm'))].map(
      ([, name = '']) => name,
    );
  const text = fs.readFileSync(join(import.meta.dirname, 'expected-failures.txt'), 'utf8');
  const expected = new Set(text.split('\n').map((line) => line.replace(/#.*/, '').trim()));
  const failed = new Set(named('FAILED|ERROR'));
  const news = [...failed].filter((name) => !expected.has(name));
  const fixed = named('PASSED').filter((name) => expected.has(name) && !failed.has(name));
  process.stdout.write(`\nnot expected to fail: ${news.join(' ') || 'none'}\n`);
  process.stdout.write(`expected to fail, but passed: ${fixed.join(' ') || 'none'}\n`);
  if (news.length > 0) process.exitCode = 1;
}

async function main(source: string, given: readonly string[]): Promise<void> {
  const python = join(await installPythonPackages(packages.split(' ')), 'bin/python');
  const folder = scratchFolder('s3-tests');
  const cloud = await TestCloud.start('s3-tests');
  try {
    for (const key of ['testkey-1', 'testkey-2']) await cloud.pileus(['data-key', 'create', key]);
    const config = join(folder, 's3tests.conf');
    fs.writeFileSync(config, await configuration(cloud));
    const marks = skippedMarks.map((mark) => `not ${mark}`).join(' and ');
    const options = ['-p', 'no:warnings', '-q', '--tb=line', '-rpfE', '--timeout=120', '-m', marks];
    const selected = given.some((word) => word.includes('.py')) ? given : [...files, ...given];
    const ran = await run(python, ['-m', 'pytest', '-p', 'project_root', ...options, ...selected], {
      cwd: source,
      env: {
        S3TEST_CONF: config,
        PYTHONPATH: import.meta.dirname,
        PYTHONDONTWRITEBYTECODE: '1',
        AWS_EC2_METADATA_DISABLED: 'true',
        AWS_MAX_ATTEMPTS: '1',
      },
      timeoutMs: 3_600_000,
      heard: (text) => process.stdout.write(text),
    });
    process.stderr.write(ran.stderr);
    report(ran.stdout);
    // Pytest exits with 1 when tests fail, and with more when it could not run them.
    if (ran.code !== 0 && ran.code !== 1) process.exitCode = 1;
  } finally {
    await cloud.remove();
    fs.rmSync(folder, { recursive: true, force: true });
  }
}

const [source, ...given] = process.argv.slice(2);
if (source === undefined) throw new Error('Name the folder of a checkout of s3-tests');
await main(source, given);
