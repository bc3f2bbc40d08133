/** Current versions of real applications, configured as in `docs/user/s3-clients.md`. */
// @covers proxy/s3 docs/user/s3-clients.md
// @needs root networks images curl restic s3cmd skopeo umoci

import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { scriptOf } from '../../conformance/guides/guide-script.ts';
import { freePortBase, run, TestCloud } from '../../support/cloud.ts';
import { installOpenTofu, installPrograms, unpackDebianPackage } from '../../support/programs.ts';

let cloud: TestCloud;
let path: string;

beforeAll(async () => {
  const prefixes = [
    await installPrograms({ conda: ['minio-client', 's5cmd'] }),
    await installPrograms({
      conda: ['python=3.13', 'pip'],
      pip: ['openstacksdk', 'ansible', 'deltalake', 'pyarrow', 'boto3', 'minio'],
    }),
  ];
  path = [...prefixes.map((prefix) => join(prefix, 'bin')), process.env.PATH].join(':');
  const settings = 'image: { guest: false }\ncompute: { hypervisor: fake, hosts: 1 }';
  cloud = await TestCloud.start('applications', settings);
});
afterAll(() => cloud.remove());

const newFolder = (): string => fs.mkdtempSync(join(dirname(cloud.data), 'client-'));
const configuration = (section: string): string => scriptOf('user/s3-clients.md', section);

/** Runs commands with the administrator's credentials, and expects all to succeed. */
async function shell(
  commands: readonly string[],
  variables: Record<string, string> = {},
): Promise<string> {
  const cwd = newFolder();
  const env = {
    HOME: cwd,
    HERE: import.meta.dirname,
    PATH: path,
    PYTHONPATH: cwd,
    PYTHONDONTWRITEBYTECODE: '',
    LC_ALL: 'C.UTF-8',
    AWS_EC2_METADATA_DISABLED: 'true',
    MC_UPDATE: 'off',
    ...variables,
  };
  const script = [
    'unset AWS_CA_BUNDLE',
    `. ${cloud.data}/openrc`,
    '. "$HERE/functions.sh"',
    ...commands,
  ].join('\n');
  const ran = await run('bash', ['--norc', '-o', 'pipefail', '-exc', script], {
    cwd,
    env,
    timeoutMs: 850_000,
  });
  expect(ran.code, `${ran.stdout.slice(-2_500)}\n${ran.stderr.slice(-2_500)}`).toBe(0);
  return ran.stdout;
}

test('mc: mirror, public access, links, lifecycle, versions, retention, health', () =>
  shell([configuration('MinIO Client (mc)'), '. "$HERE/mc.sh"']));

test('s5cmd: sync, copy and move keys with spaces and plus signs', () =>
  shell([
    configuration('s5cmd'),
    'make_tree source',
    's5cmd sync source/ s3://datasets/first/',
    "s5cmd cp 's3://datasets/first/*' s3://datasets/second/",
    "s5cmd mv 's3://datasets/second/*' s3://datasets/third/",
    "s5cmd sync 's3://datasets/third/*' copy/",
    'diff -r source copy',
    "s5cmd rm 's3://datasets/*'",
    's5cmd rb s3://datasets',
  ]));

test('s3cmd and restic: round trips', () =>
  shell([
    configuration('s3cmd'),
    configuration('restic'),
    'make_tree source',
    's3cmd -c pileus.s3cfg sync source/ s3://archive/',
    's3cmd -c pileus.s3cfg cp s3://archive/a+b s3://archive/copy',
    's3cmd -c pileus.s3cfg get --quiet s3://archive/copy - | cmp - source/a+b',
    'restic backup source',
    'restic restore latest --target copy',
    'diff -r source copy/source',
  ]));

test('Delta Lake: concurrent commits, compaction, time travel, vacuum', () =>
  shell([
    configuration('Python: boto3, MinIO SDK and PyArrow'),
    configuration('Delta Lake'),
    'python "$HERE/delta-lake.py"',
  ]));

test("Terraform's AWS provider: apply, empty plan, change through S3 Control, destroy", async () => {
  const { program, env } = await installOpenTofu('aws', newFolder());
  await shell([configuration('Terraform and OpenTofu'), '. "$HERE/terraform.sh"'], {
    ...env,
    PATH: `${dirname(program)}:${path}`,
  });
  const metrics = await (await fetch(cloud.info.endpoints.metrics)).text();
  for (const operation of ['ListTagsForResource', 'TagResource', 'UntagResource'])
    expect(metrics).toContain(`operation="${operation}",status="20`);
});

test.each(['registry.yml', 'registry-swift.yml'])(
  "Docker's registry with %s: push, collect garbage, pull",
  async (file) => {
    const folder = newFolder();
    await unpackDebianPackage('docker-registry', folder);
    await shell([configuration('Docker registry'), `. "$HERE/registry.sh" ${file}`], {
      PATH: `${folder}/usr/bin:${path}`,
      REGISTRY_HTTP_ADDR: `127.0.0.1:${await freePortBase()}`,
    });
  },
);

test('openstacksdk: create, update and delete in each service', () =>
  shell(['python "$HERE/sdk.py"']));

test("Ansible's openstack.cloud: create, repeat without changes, update, delete", async () => {
  const play = (tags: string) =>
    `ansible-playbook -i localhost, "$HERE/playbook.yaml" --tags ${tags} </dev/null 2>&1 | cat`;
  const output = await shell(['create', 'create', 'update,delete'].map(play));
  const [first, second] = [...output.matchAll(/ok=(\d+) +changed=(\d+)/g)];
  expect([first?.[2], second?.[2]], output).toEqual([first?.[1], '0']);
});
