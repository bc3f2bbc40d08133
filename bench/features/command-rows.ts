/** The rows for commands, beside MinIO's `mc` and a Node.js that does nothing. */
import { Failure } from '#common';
import { tryTool } from '#common/system/tools';
import { ensureBuckets } from './bucket-rows.ts';
import { lacks } from './client.ts';
import { mcOf } from './mc.ts';
import { type Feature, mib, type Trial } from './trial.ts';

export const bareNode = 'node -e 0';
const runsEach = 2;

/** Returns the program's processor time. Bash reports it in milliseconds, and /proc in ticks. */
async function timeProgram(
  trial: Trial,
  words: readonly string[],
  output: RegExp,
): Promise<number> {
  const script = 'TIMEFORMAT="%3U %3S"; time "$@"';
  const options = {
    inheritsEnvironment: true,
    env: { LC_NUMERIC: 'C' },
    signal: trial.around.signal,
  };
  // `status` exits with 1 for a warning, so the output decides.
  const { stdout, stderr } = await tryTool(['bash', '-c', script, 'bash', ...words], options);
  const [, user, system] = /([\d.]+) ([\d.]+)\n$/.exec(stderr) ?? [];
  if (output.test(stdout) && user !== undefined) return 1000 * (Number(user) + Number(system));
  const message = `A command did not print ${output}, but: ${`${stdout}${stderr}`.slice(-300)}`;
  throw new Failure('corrupt', 'bench-wrong-response', message);
}

type Line = readonly [words: string, output: RegExp];

/** What a command reports on. */
interface Subject {
  readonly name: string;
  ensure(trial: Trial, count: number): Promise<unknown>;
}

const buckets: Subject = { name: '{count} buckets', ensure: ensureBuckets };
const volume: Subject = {
  name: 'with a volume',
  ensure: (trial) =>
    trial.once('listed', async () => trial.store.createVolume?.('listed', 1024 * mib)),
};

function commandOf(trial: Trial, [words, output]: Line, mc: Line | undefined): [string[], RegExp] {
  const { name, pileus } = trial.store;
  if (name === bareNode) return [[process.execPath, '-e', '0'], /^$/];
  if (pileus !== undefined) {
    const data = words === '--help' ? [] : ['--data', pileus.cloud.data];
    return [[...pileus.cloud.launcher, ...words.split(' '), ...data], output];
  }
  if (mc === undefined) throw lacks(words);
  return [[...mcOf(trial), ...mc[0].split(' ')], mc[1]];
}

/** The command's own processor time is added to the store's. */
const command = (own: Line, mc?: Line, subject?: Subject): Feature => ({
  name: `Command: ${own[0]}${subject ? `, ${subject.name}` : ''}`,
  stage: 'commands',
  clients: 1,
  prepare: async (trial, count) => {
    if (trial.store.access) await subject?.ensure(trial, count);
    const [words, output] = commandOf(trial, own, mc);
    let ms = 0;
    const run = async () => {
      ms += await timeProgram(trial, words, output);
    };
    return { jobs: Array(runsEach).fill(run), ownMs: () => ms };
  },
});

export const commandRows: readonly Feature[] = [
  command(['--help', /Usage/], ['--help', /USAGE/]),
  command(['status', /, up for /], ['admin info store', /Uptime/], buckets),
  command(['bucket list', /many-/], ['ls store', /many-/], buckets),
  command(['user list', /admin/]),
  command(['volume list', /listed/], undefined, volume),
];
