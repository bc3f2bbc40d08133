/** The rows for volumes over NBD. The number of clients is fio's queue depth. */
import { runFio } from '../volume-bench.ts';
import { lacks } from './client.ts';
import { type Feature, kib, mib, type Trial } from './trial.ts';

const spanBytes = 128 * mib;
const blockBytes = 4 * kib;
const requestBytesMax = 32 * mib;
const expectedS = 60;
let seed = 0;

/** Its span is written and verified once, so that reads find data. */
const volumeOf = (trial: Trial): Promise<string> =>
  trial.once('volume', async () => {
    trial.around.programs('fio');
    if (trial.store.createVolume === undefined) throw lacks('volumes');
    const uri = await trial.store.createVolume('features', 1024 * mib);
    const fill = '--rw=write --bs=1m --end_fsync=1 --verify=crc32c --verify_state_save=0';
    await runFio(uri, [...fill.split(' '), `--size=${spanBytes}`], expectedS);
    return uri;
  });

const job = (name: string, words: string, requestsMax = 2048): Feature => ({
  name: `NBD: ${name}`,
  stage: 'volumes',
  values: ({ sizes }) =>
    (words.includes('rand') ? [blockBytes, ...sizes.slice(0, 1)] : sizes).map((size) =>
      Math.min(requestBytesMax, Math.ceil(size / blockBytes) * blockBytes),
    ),
  prepare: async (trial, size, clients) => {
    const uri = await volumeOf(trial);
    const units = Math.min(requestsMax, Math.floor(spanBytes / size));
    const shape = `--bs=${size} --iodepth=${clients} --size=${spanBytes} --io_size=${units * size}`;
    const args = `${words} ${shape} --randseed=${++seed} --end_fsync=1`.split(' ');
    return { jobs: [() => runFio(uri, args, expectedS)], units };
  },
});

export const volumeRows: readonly Feature[] = [
  job('sequential read of {size}', '--rw=read'),
  job('random read of {size}', '--rw=randread'),
  job('sequential write of {size}', '--rw=write'),
  job('random write of {size}', '--rw=randwrite'),
  job('write of {size} and a flush', '--rw=randwrite --fsync=1', 128),
];
