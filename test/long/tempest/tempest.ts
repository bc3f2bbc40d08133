/** OpenStack's own integration tests (Debian package `tempest`) against a running cloud. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { type CloudInfo, run, scratchFolder } from '../../support/cloud.ts';

export interface TempestResult {
  readonly passed: number;
  readonly skipped: number;
  /** The failed tests, each with its error message. */
  readonly failed: readonly string[];
  readonly outcomes: ReadonlyMap<string, string>;
}

export interface FinishedTest {
  readonly name: string;
  readonly outcome: 'ok' | 'FAILED' | 'SKIPPED';
  readonly seconds: number;
}

/** The cloud settings that Tempest's password policy tests need. */
export const tempestSettings = [
  'identity:',
  '  lockoutFailuresMax: 3',
  '  lockoutDurationS: 5',
  '  passwordsUniqueLast: 2',
  '',
].join('\n');

type Sections = Readonly<Record<string, Readonly<Record<string, string | number | boolean>>>>;

function configuration(info: CloudInfo, folder: string, more: Sections): string {
  const { admin, endpoints } = info;
  const sections: Record<string, Record<string, string | number | boolean>> = {
    DEFAULT: { log_file: 'tempest.log' },
    oslo_concurrency: { lock_path: join(folder, 'locks') },
    auth: {
      admin_username: admin.username,
      admin_password: admin.password,
      admin_project_name: admin.project,
      admin_domain_name: admin.domain,
      admin_system: 'all',
      use_dynamic_credentials: true,
      tempest_roles: 'member',
    },
    identity: {
      uri_v3: endpoints.identity,
      auth_version: 'v3',
      v3_endpoint_type: 'public',
      region: 'RegionOne',
      default_domain_id: 'default',
      user_unique_last_password_count: 2,
      user_lockout_failure_attempts: 3,
      user_lockout_duration: 5,
    },
    'identity-feature-enabled': {
      api_v2: false,
      api_v2_admin: false,
      api_v3: true,
      trust: true,
      security_compliance: true,
      project_tags: true,
      application_credentials: true,
      access_rules: true,
    },
    service_available: { cinder: false, glance: false, neutron: false, nova: false, swift: true },
    'object-storage': { operator_role: 'member', reseller_admin_role: 'ResellerAdmin' },
    'object-storage-feature-enabled': {
      discoverable_apis: 'all',
      container_sync: true,
      object_versioning: true,
      discoverability: true,
    },
    validation: { run_validation: false },
  };
  const names = [...new Set([...Object.keys(sections), ...Object.keys(more)])];
  return names
    .map((section) => {
      const options = { ...sections[section], ...more[section] };
      const lines = Object.entries(options).map(([name, value]) => `${name} = ${value}`);
      return [`[${section}]`, ...lines, ''].join('\n');
    })
    .join('\n');
}

export interface TempestOptions {
  readonly testSecondsMax?: number;
  readonly secondsMax?: number;
  /** The location of plugins that are not installed. */
  readonly pythonPath?: string;
  readonly concurrency?: number;
  readonly except?: readonly string[];
  readonly ended?: (test: FinishedTest) => void;
}

/** Runs the matching tests in a temporary workspace. */
export async function runTempest(
  info: CloudInfo,
  regex: string,
  more: Sections = {},
  course: TempestOptions = {},
): Promise<TempestResult> {
  const { testSecondsMax = 120, secondsMax = 1_700, concurrency = 2, except = [] } = course;
  const folder = scratchFolder('tempest');
  const workspace = join(folder, 'workspace');
  const env = {
    HOME: folder,
    OS_TEST_TIMEOUT: String(testSecondsMax),
    PATH: '/usr/bin:/bin',
    ...(course.pythonPath === undefined ? {} : { PYTHONPATH: course.pythonPath }),
  };
  try {
    const init = await run('tempest', ['init', workspace], { env, cwd: folder });
    if (init.code !== 0) throw new Error(`tempest init: ${init.stderr}`);
    fs.writeFileSync(join(workspace, 'etc/tempest.conf'), configuration(info, folder, more));
    const excluded = join(folder, 'excluded');
    // Tempest appends IDs in brackets to the names.
    const patterns = except.map((name) => `^${name.replaceAll('.', '\\.')}(\\[|$)`);
    fs.writeFileSync(excluded, patterns.join('\n'));
    const without = except.length === 0 ? [] : ['--exclude-list', excluded];
    const args = ['run', '--concurrency', String(concurrency), ...without, '--regex', regex];
    const ran = await run('tempest', args, {
      env: { ...env, PYTHONUNBUFFERED: '1' },
      cwd: workspace,
      timeoutMs: secondsMax * 1_000,
      heard: byLines(course.ended),
    });
    return resultOf(ran.stdout, ran.stderr);
  } finally {
    fs.rmSync(folder, { recursive: true, force: true });
  }
}

const endedLine =
  /^\{\d+\} (?<name>\S+)(?:.*?\[(?<seconds>[\d.]+)s\])?.* \.\.\. (?<outcome>ok|FAILED|SKIPPED)\b/;

function endedIn(lines: readonly string[]): FinishedTest[] {
  return lines.flatMap((line) => {
    const { name = '', seconds = 0, outcome } = endedLine.exec(line)?.groups ?? {};
    return outcome === undefined
      ? []
      : [{ name, seconds: Number(seconds), outcome: outcome as FinishedTest['outcome'] }];
  });
}

function byLines(ended: TempestOptions['ended']): (text: string) => void {
  let rest = '';
  return (text) => {
    const lines = (rest + text).split('\n');
    rest = lines.pop() ?? '';
    for (const test of endedIn(lines)) ended?.(test);
  };
}

function resultOf(output: string, errors: string): TempestResult {
  const count = (word: string) => {
    const match = new RegExp(`^ - ${word}: (\\d+)$`, 'm').exec(output);
    if (match === null) throw new Error(`tempest said no totals: ${output}\n${errors}`);
    return Number(match[1]);
  };
  const failed = [...output.matchAll(/^\{\d+\} (.*?) \[[\d.]+s\] \.\.\. FAILED$/gm)].map(
    ([, name = '']) => `${name}\n${errorOf(output, name)}`,
  );
  if (failed.length !== count('Failed'))
    throw new Error(`tempest counts ${count('Failed')} failures: ${output}`);
  const outcomes = new Map(endedIn(output.split('\n')).map((one) => [one.name, one.outcome]));
  return { passed: count('Passed'), skipped: count('Skipped'), failed, outcomes };
}

/** The end of a failure's first traceback. The rest only repeats it. */
function errorOf(output: string, name: string): string {
  const from = output.indexOf(`\n${name}`, output.indexOf('Captured traceback') - 2_000);
  const lines = output.slice(from, from + 20_000).split('\n');
  const error = lines.findIndex((line) =>
    /^\s*[\w.]+(Error|Exception|Body|Conflict|Request)\b/.test(line),
  );
  return lines.slice(Math.max(error, 0), error + 8).join('\n');
}
