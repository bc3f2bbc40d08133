/** `node test/sweep/run.ts [--thorough] [--cluster] [PATTERN]` sweeps the scenes that match. */
import { parseArgs } from 'node:util';
import { operations } from './operations/table.ts';
import { Snapshot } from './snapshot.ts';
import { sweep } from './sweep.ts';

const flag = { type: 'boolean', default: false } as const;
const { values, positionals } = parseArgs({
  options: { thorough: flag, cluster: flag },
  allowPositionals: true,
});
const pattern = new RegExp(positionals[0] ?? '');
const selection = { selects: (scene: string) => pattern.test(scene), isThorough: values.thorough };
const secondsSince = (start?: NodeJS.CpuUsage) => {
  const { user, system } = process.cpuUsage(start);
  return ((user + system) / 1e6).toFixed(1);
};

const snapshot = await Snapshot.build({ isSole: !values.cluster });
let [scenes, runs, faults] = [0, 0, 0];
for (const name of operations.keys()) {
  const start = process.cpuUsage();
  const tally = await sweep(snapshot, name, selection);
  [scenes, runs, faults] = [scenes + tally.scenes, runs + tally.runs, faults + tally.faults.length];
  if (tally.scenes === 0) continue;
  const refused = tally.hasEffect ? '' : ', without effect';
  console.log(
    `${name}: ${tally.scenes} scenes, ${tally.runs} runs, ${secondsSince(start)} s${refused}`,
  );
  for (const fault of tally.faults) console.log(`  ${fault}`);
}
console.log(
  `${faults} faults in ${scenes} scenes, ${runs} runs, ${secondsSince()} processor seconds`,
);
process.exitCode = faults === 0 && runs > 0 ? 0 : 1;
