/** The rows for volumes over iSCSI. QEMU is the initiator, with a queue depth of 16. */
import { runProgram } from '../processes.ts';
import { lacks } from './client.ts';
import { type Feature, mib, type Trial } from './trial.ts';

const sizeBytes = 128 * mib;
const depth = 16;
const requests = 16_384;

/** Without a cache mode, QEMU would not set FUA, and tgt would leave its writes in memory. */
const bench = (uri: string, words: string) =>
  runProgram([...`qemu-img bench -f raw -t directsync --pattern 7 ${words}`.split(' '), uri]);

/** It is written once, so that reads find data and no file grows. */
const targetOf = (trial: Trial): Promise<string> =>
  trial.once('target', async () => {
    trial.around.programs('qemu-img');
    if (trial.store.createTarget === undefined) throw lacks('iSCSI');
    const uri = await trial.store.createTarget('iscsi', sizeBytes);
    await bench(uri, `-w -s 1M -d 4 -c ${sizeBytes / mib}`);
    return uri;
  });

const job = (name: string, words: string): Feature => ({
  name: `iSCSI: ${name} at depth ${depth}`,
  stage: 'iscsi',
  clients: depth,
  prepare: async (trial) => {
    const uri = await targetOf(trial);
    const shape = `${words}-s 4k -S 124k -d ${depth} -c ${requests}`;
    return { jobs: [() => bench(uri, shape)], units: requests };
  },
});

export const iscsiRows: readonly Feature[] = [
  job('durable write of 4 KiB', '-w '),
  job('read of 4 KiB', ''),
];
