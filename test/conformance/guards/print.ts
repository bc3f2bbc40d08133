/**
 * Runs the authorization sweep on a new cloud, and prints each finding. `node
 * test/conformance/guards/print.ts
 * [identity|image|network|key-manager|volume|compute|placement|orchestration|control|objects…]`
 */
import { TestCloud } from '../../support/cloud.ts';
import { settings, sweep } from './run.ts';

const only = process.argv.slice(2);
const cloud = await TestCloud.start('guards', settings);
try {
  const { asked, problems, unused } = await sweep(cloud, only);
  for (const line of problems) console.log(`! ${line.replaceAll('\n', ' ')}`);
  if (only.length === 0) for (const why of unused) console.log(`unused: ${why}`);
  console.log(`${asked} requests, ${problems.length} problems`);
} finally {
  await cloud.remove();
}
