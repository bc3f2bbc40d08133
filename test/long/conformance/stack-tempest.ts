/**
 * Runs Heat's Tempest plugin (Debian package `heat-tempest-plugin`) with Debian guests:
 *
 *     node test/long/conformance/stack-tempest.ts [--results FILE] [REGEX]
 *
 * Prints the results by group, and exits with 1 if a test fails that is not a known failure. The
 * first run builds an image with upstream's agents. With emulated guests, which
 * `PILEUS_ACCELERATOR=tcg` forces, a full run takes an hour of CPU time. `--results` records passed
 * tests in FILE, and the next run skips them. If the package is unpacked elsewhere, PYTHONPATH must
 * name its `dist-packages`.
 */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { guestSettings } from '../../conformance/stack-lifecycles.ts';
import { type CloudInfo, runOk, scratchFolder, TestCloud } from '../../support/cloud.ts';
import { cloudImage } from '../../support/cloud-image.ts';
import { OpenStackClient } from '../../support/openstack-client.ts';
import {
  type FinishedTest,
  runTempest,
  type TempestOptions,
  type TempestResult,
} from '../tempest/tempest.ts';

/** Known failures with reasons, by a part of the test's name. Do not add entries. */
const notHere: Readonly<Record<string, string>> = {
  ZaqarEventSinkTest: 'there is no service for message queues',
  ZaqarSignalTransportTest: 'there is no service for message queues',
  ZaqarWaitConditionTest: 'there is no service for message queues',
  test_stack_create_with_cloud_credential: 'a stack has no stacks in other clouds',
};

/** Their servers need BusyBox, so `tempest/heat-balancers.test.ts` runs them. */
export const balancerTests = '.*test_(autoscaling_lb|lbaasv2|octavia_lbaas)';

/** The tests need a routed network, a flavor and an image. */
export const network = [
  'network create heat-net',
  'subnet create --network heat-net --subnet-range 10.60.0.0/24 heat-subnet',
  'router create --external-gateway public heat-router',
  'router add subnet heat-router heat-subnet',
];
const ground = (image: string) => [
  ...network,
  'flavor create --ram 512 --vcpus 1 --disk 2 heat-flavor',
  `image create --disk-format qcow2 --container-format bare --file ${image} heat-agents`,
];

const extensions = 'security-group,router,trunk,extraroute-atomic,dns-integration,qos';
const buildSecondsMax = 3_600;

export async function runHeatTests(
  info: CloudInfo,
  regex: string,
  course: TempestOptions = {},
  [flavor, image] = ['heat-flavor', 'heat-agents'],
): Promise<TempestResult> {
  const { admin, endpoints } = info;
  const account = { username: admin.username, password: admin.password };

  return await runTempest(
    info,
    regex,
    {
      service_available: { heat: true, nova: true, neutron: true, cinder: true, glance: true },
      heat_plugin: {
        ...account,
        admin_username: admin.username,
        admin_password: admin.password,
        project_name: admin.project,
        admin_project_name: admin.project,
        auth_url: endpoints.identity,
        auth_version: '3',
        region: 'RegionOne',
        user_domain_name: admin.domain,
        project_domain_name: admin.domain,
        user_domain_id: 'default',
        project_domain_id: 'default',
        instance_type: flavor,
        minimal_instance_type: flavor,
        image_ref: image,
        minimal_image_ref: image,
        build_interval: 2,
        build_timeout: buildSecondsMax,
        connectivity_timeout: 600,
      },
      heat_features_enabled: { stack_cancel: true, multi_cloud: true },
      'network-feature-enabled': { api_extensions: extensions },
    },
    { testSecondsMax: 2 * buildSecondsMax, secondsMax: 14_400, concurrency: 1, ...course },
  );
}

/** Patches where the tests have no setting: no external DNS, and longer boot timeouts. */
const usualChanges = [
  {
    file: 'tests/scenario/templates/test_server_signal.yaml',
    from: 'default: ["8.8.8.8", "8.8.4.4"]',
    to: 'default: []',
  },
  {
    file: 'tests/functional/test_os_wait_condition.py',
    from: "'timeout': 180",
    to: "'timeout': self.conf.build_timeout",
  },
];

/** A folder with the patched tests, which precedes the installed ones on Python's path. */
export async function changedTests(
  changes = usualChanges,
  env: Record<string, string> = {},
): Promise<string> {
  const name = 'heat_tempest_plugin';
  const where = await runOk(
    '/usr/bin/python3',
    ['-c', `import ${name}; print(*${name}.__path__)`],
    { env },
  );
  const folder = scratchFolder('heat-tests');
  fs.cpSync(where.trim(), join(folder, name), { recursive: true });
  for (const { file, from, to } of changes) {
    const path = join(folder, name, file);
    const text = fs.readFileSync(path, 'utf8');
    if (!text.includes(from)) throw new Error(`${path} has no ${from}`);
    fs.writeFileSync(path, text.replace(from, to));
  }
  return folder;
}

const written = ({ outcome, seconds, name }: FinishedTest): string =>
  `${outcome}\t${seconds.toFixed(1)}\t${name}\n`;

function readResults(file: string | undefined): FinishedTest[] {
  if (file === undefined || !fs.existsSync(file)) return [];
  const lines = fs.readFileSync(file, 'utf8').split('\n');
  return lines.flatMap((line) => {
    const [outcome, seconds, name] = line.split('\t');
    return outcome === 'ok' && name !== undefined
      ? [{ outcome, seconds: Number(seconds), name }]
      : [];
  });
}

/** The test's module, such as `functional.test_hooks`. */
const groupOf = ({ name }: FinishedTest): string => name.split('.').slice(2, 4).join('.');

function tableOf(tests: readonly FinishedTest[]): string {
  const groups = Map.groupBy(tests, groupOf);
  const rows = [...groups].sort(([one], [other]) => (one < other ? -1 : 1));
  const row = (name: string, of: readonly FinishedTest[]) => {
    const passed = of.filter(({ outcome }) => outcome === 'ok').length;
    const seconds = of.reduce((sum, test) => sum + test.seconds, 0);
    const counts = `${passed} of ${of.length}`.padStart(12);
    return `${name.padEnd(44)}${counts}${`${Math.round(seconds)} s`.padStart(9)}`;
  };
  return [...rows.map(([name, of]) => row(name, of)), row('all', tests)].join('\n');
}

const reasonFor = (name: string): string | undefined =>
  Object.entries(notHere).find(([part]) => name.includes(part))?.[1];

/** Prints the table and the reasons for failures. Returns whether the results are as expected. */
function report(tests: readonly FinishedTest[]): boolean {
  console.log(tableOf(tests));
  for (const { name, outcome } of tests)
    if (outcome !== 'ok')
      console.log(`${name.split('.').slice(2).join('.')}: ${reasonFor(name) ?? outcome}`);
  const odd = tests.filter(
    ({ name, outcome }) => (reasonFor(name) === undefined) !== (outcome === 'ok'),
  );
  for (const { name, outcome } of odd) console.log(`not as expected: ${name}: ${outcome}`);
  if (odd.length === 0) console.log('as expected');
  return odd.length === 0;
}

async function main(): Promise<boolean> {
  const { values, positionals } = parseArgs({
    options: { results: { type: 'string' } },
    allowPositionals: true,
  });
  const ended = new Map(readResults(values.results).map((test) => [test.name, test]));
  const image = await cloudImage('agents');
  const tests = await changedTests();
  const cloud = await TestCloud.start('stack-tempest', guestSettings);
  const client = new OpenStackClient(cloud, { version: '3.59' });
  try {
    for (const command of ground(image)) await client.ok(command);
    await client.until('image show heat-agents', { status: 'active' });
    const result = await runHeatTests(
      cloud.info,
      positionals[0] ?? `^heat_tempest_plugin(?!${balancerTests})`,
      {
        pythonPath: [tests, process.env.PYTHONPATH ?? ''].join(':'),
        except: [...ended.keys()],
        ended: (test) => {
          ended.set(test.name, test);
          process.stderr.write(written(test));
          if (values.results !== undefined) fs.appendFileSync(values.results, written(test));
        },
      },
    );
    for (const one of result.failed) console.log(`${one}\n`);
    return report([...ended.values()]);
  } finally {
    client.close();
    await cloud.remove();
    fs.rmSync(tests, { recursive: true, force: true });
  }
}

if (import.meta.main) process.exitCode = (await main()) ? 0 : 1;
