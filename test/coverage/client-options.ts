/** `node test/coverage/client-options.ts` prints the untested `openstack` options. */
import { coverage } from '../conformance/client-options/walk.ts';

const { options, left } = await coverage();
for (const [why, rows] of Map.groupBy(left, (one) => one.why ?? 'NEVER TRIED')) {
  console.log(`${why}:`);
  for (const { what } of rows) console.log(`  ${what}`);
}
const never = left.filter(({ why }) => why === undefined).length;
console.log(`${options} options; ${left.length - never} not tried for a reason, ${never} without.`);
process.exitCode = never === 0 ? 0 : 1;
