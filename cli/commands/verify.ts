/** `pileus verify`: names the objects, versions and volume ranges whose data is damaged. */
import type { Command } from 'commander';
import { renderBytes } from '#common/amounts';
import { isFailure } from '#common/failure';
import type { Counts, Finding, Repair, VerifyPage, VerifyRequest } from '#replicator/verify/index';
import { call } from '#server/operator/client';
import { exitCodes } from '../exit-codes.ts';
import { runnable } from '../hints.ts';
import { progressLine, step } from '../progress.ts';
import { accountOf } from './buckets/naming.ts';
import { renderFinding, renderRepair } from './finding-text.ts';
import { cloudCommand, folderOf, type OutputOptions, print } from './options.ts';
import { isOutputOpen } from './output-state.ts';

interface Options extends OutputOptions {
  readonly deep?: boolean;
  readonly assumeLost?: boolean;
  readonly project?: string;
}

const about = `check that stored data has all its replicas and fragments, repair what is lost from other copies, and name the rest
Exits 9 if data is lost, 8 if some is unavailable, and 1 if some only lacks redundancy.`;

const repairsListedMax = 10_000;

export function verifyCommand(): Command {
  return cloudCommand('verify', about)
    .summary('name damaged objects and volumes')
    .argument('[name]', 'a bucket, or the name or ID of a volume (default: everything)')
    .option('--deep', 'also read every replica and fragment, and verify its checksums')
    .option('--project <project>', 'only this project')
    .option('--assume-lost', 'judge as if the devices that are away were lost for good')
    .action(async (name: string | undefined, options: Options) => {
      const { project, deep, assumeLost } = options;
      const account = project === undefined ? undefined : await accountOf(project, options);
      const request = { name, deep, assumeLost, projectId: account?.replace(/^AUTH_/, '') };
      const { lost, unavailable, degraded } = await verify(request, options);
      if (lost > 0) process.exitCode = exitCodes.corrupt;
      else if (unavailable > 0) process.exitCode = exitCodes.unreachable;
      else if (degraded > 0) process.exitCode = 1;
    });
}

/** Findings are printed as they come, so that their number does not matter. */
async function verify(request: VerifyRequest, options: Options): Promise<Counts> {
  const output = options.json === true ? jsonOutput() : textOutput();
  const line = progressLine();
  let [objects, readBytes] = [0, 0];
  const show = (bytes = 0) => {
    readBytes += bytes;
    const read = readBytes > 0 ? `, read ${renderBytes(readBytes)}` : '';
    line.show(step(`Verified ${objects} objects${read}`));
  };
  const ask = (args: VerifyRequest) =>
    call(folderOf(options), 'verify', args, { onProgress: ({ done }) => show(done) });
  let asked = request;
  try {
    for (;;) {
      const page = await ask(asked).catch((error: unknown) => idOfVolume(error, asked, options));
      if (typeof page === 'string') {
        asked = { ...request, name: page };
        continue;
      }
      const { findings, repairs = [] } = page;
      if (findings.length + repairs.length > 0 || page.next === undefined) line.end();
      output.add(findings, repairs);
      if (page.next === undefined) output.end(page.counts);
      if (page.next === undefined || !isOutputOpen()) return page.counts;
      objects = page.counts.objects;
      show();
      asked = { ...asked, after: page.next };
    }
  } finally {
    line.end();
  }
}

/**
 * Only the control plane knows the name of a volume that was renamed. Rethrows `error` unless a
 * volume has the name.
 */
async function idOfVolume(
  error: unknown,
  { name }: VerifyRequest,
  options: Options,
): Promise<string> {
  if (!isFailure(error) || error.code !== 'nothing-to-verify') throw error;
  const status = await call(folderOf(options), 'status');
  if (!status.services.some((one) => one.name === 'volume' && one.state === 'running')) throw error;
  const volume = await call(folderOf(options), 'volume-show', { volume: name }).catch((cause) => {
    throw isFailure(cause, 'missing') || isFailure(cause, 'invalid') ? error : cause;
  });
  if (volume.id === name) throw error;
  return volume.id;
}

interface Output {
  add(findings: VerifyPage['findings'], repairs: readonly Repair[]): void;
  end(counts: Counts): void;
}

function textOutput(): Output {
  return {
    add: (findings, repairs) => {
      for (const repair of repairs) print(renderRepair(repair));
      for (const finding of findings) print(renderFinding(finding).join('\n'));
    },
    end: (counts) => {
      if (counts.unopened)
        print(
          `Not opened, because only their clients have the key (SSE-C): ${counts.unopened}. Their stored data was checked.`,
        );
      print(runnable(renderCounts(counts)));
    },
  };
}

/** One document, with a line for each finding. */
function jsonOutput(): Output {
  const repaired: Repair[] = [];
  let separator = '{\n  "findings": [';
  const add = (finding: Finding) => {
    print(`${separator}\n    ${JSON.stringify(finding)}`, '');
    separator = ',';
  };
  return {
    add: (findings, repairs) => {
      findings.forEach(add);
      repaired.push(...repairs.slice(0, repairsListedMax - repaired.length));
    },
    end: (counts) => {
      const totals = JSON.stringify(
        { ...(repaired.length > 0 && { repairs: repaired }), ...counts },
        null,
        2,
      ).slice(1);
      print(`${separator === ',' ? '\n  ' : separator}],${totals}`);
    },
  };
}

function renderCounts(counts: Counts): string {
  const { buckets, objects, volumes, snapshots, lost, unavailable, degraded } = counts;
  const some = (count: number, noun: string) => `${count} ${noun}${count === 1 ? '' : 's'}`;
  const checked = `${some(objects, 'object')} in ${some(buckets, 'bucket')}, ${some(volumes, 'volume')} and ${some(snapshots, 'snapshot')}`;
  const repaired = counts.repaired ? `${counts.repaired} repaired, ` : '';
  if (lost + unavailable + degraded === 0)
    return `Verified ${checked}: ${repaired}no damage${repaired && ' left'}.`;
  const ofLost = lost === 0 && unavailable > 0 ? 'none known to be' : lost;
  return `Verified ${checked}: ${repaired}${ofLost} lost, ${unavailable} unavailable, ${degraded} degraded.`;
}
