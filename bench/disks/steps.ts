/** The rows of `pileus bench disks`, in running order, and their limits. */
import { sumOf } from '#common';
import { checkListing } from '../metadata/workloads.ts';

export const storeNames = ['replicas', 'coded', 'minio'] as const;
export type StoreName = (typeof storeNames)[number];

export interface FileSet {
  /** Of its folder, here and in the bucket. */
  readonly name: string;
  readonly files: number;
  readonly fileBytes: number;
  readonly clients: number;
}

export interface Stage {
  rclone(...args: string[]): Promise<string>;
  pileus(...args: string[]): Promise<string>;
  /** Runs a job on the volume, and returns its seconds without the start of fio. */
  fio(...args: string[]): Promise<number>;
  /** The mount point of a fifth disk. */
  readonly spare: string;
}

export interface Step {
  readonly name: string;
  readonly stores: readonly StoreName[];
  /** The steps that write its data. */
  readonly needs?: readonly Step[];
  /** Caches are emptied before it. Neighbours with one label share that: their data differs. */
  readonly cold?: string;
  readonly files?: FileSet;
  /** What it adds to the disks, without metadata. */
  storedBytes?(store: StoreName): number;
  /** What it has to read, if the time for those bytes is its reference. */
  readonly readBytes?: number | 'stored';
  /** If the disks read less, the caches were not cold, and the row fails. */
  readonly readBytesMin?: number;
  readonly minioRatioMax?: number;
  readonly elapsedRatioMax?: number;
  /** A number is the elapsed seconds, as the client has measured them. */
  run(stage: Stage): Promise<unknown>;
}

const [KiB, MiB] = [2 ** 10, 2 ** 20];
export const bucket = 'disks';
const remote = `:s3:${bucket}/files`;
const ownStores = ['replicas', 'coded'] as const;

export const volumeBytesOf = (scale: number): number => Math.ceil(512 * scale) * MiB;

/** `scale` multiplies the number of files and the size of the volume. */
export function stepsOf(scale: number): Step[] {
  const setOf = (name: string, count: number, fileBytes: number, clients = 16): FileSet => {
    return { name, files: Math.ceil(count * scale), fileBytes, clients };
  };
  const [medium, large] = [setOf('3MiB', 100, 3 * MiB), setOf('48MiB', 8, 48 * MiB, 8)];
  const sets = [setOf('16KiB', 1000, 16 * KiB), setOf('256KiB', 400, 256 * KiB), medium, large];
  const uploads = sets.map(uploadStep);
  const [volumeWrite, volumeRead] = volumeSteps(volumeBytesOf(scale));
  const onAll = (name: string) => ({ name, cold: name, needs: uploads, stores: storeNames });
  const downloadStep = (set: FileSet): Step => ({
    name: `download ${set.files} of ${set.name}`,
    stores: storeNames,
    needs: uploads.filter(({ files }) => files === set),
    cold: 'reads',
    readBytesMin: (set.files * set.fileBytes) / 2,
    minioRatioMax: 0.7,
    ...(set === large && { readBytes: set.files * set.fileBytes }),
    run: (stage) => download(stage, set),
  });
  const writers = [medium, medium].map((set) => ({ ...set, clients: 100 }));
  const readers = sets.map((set) => (set === large ? set : { ...set, clients: 64 }));
  const crowd = sumOf([...writers, ...readers].map((set) => Math.min(set.files, set.clients)));
  return [
    ...uploads,
    volumeWrite,
    { ...onAll('list with metadata'), minioRatioMax: 0.7, run: (stage) => list(stage, sets) },
    ...sets.map(downloadStep),
    volumeRead,
    {
      ...onAll('verify --deep'),
      stores: ownStores,
      readBytes: 'stored',
      run: (stage) => stage.pileus('verify', '--deep'),
    },
    {
      ...onAll(`crowd of ${crowd} clients`),
      minioRatioMax: 1,
      run: (stage) => allAtOnce(stage, { writers, readers }),
    },
    {
      ...onAll('replace a disk'),
      stores: ownStores,
      run: (stage) => stage.pileus('disk', 'replace', 'd2', stage.spare, '--wait'),
    },
    {
      ...onAll('delete all'),
      minioRatioMax: 0.7,
      run: (stage) => stage.rclone('delete', remote).then(() => list(stage, [])),
    },
  ];
}

function uploadStep(set: FileSet): Step {
  const { name, files, fileBytes } = set;
  return {
    name: `upload ${files} of ${name}`,
    stores: storeNames,
    files: set,
    // Small objects are replicated in a coded bucket too.
    storedBytes: (store) => files * fileBytes * (store === 'coded' && fileBytes > 64 * KiB ? 2 : 3),
    minioRatioMax: fileBytes >= 3 * MiB ? 1 : 0.7,
    run: (stage) => upload(stage, set, remote),
  };
}

function volumeSteps(bytes: number): [write: Step, read: Step] {
  const job = [`--size=${bytes}`, '--bs=1m', '--iodepth=4', '--verify=crc32c'];
  const write: Step = {
    name: `volume write ${bytes / MiB}MiB`,
    stores: ['replicas'],
    storedBytes: () => 3 * bytes,
    run: (stage) => stage.fio(...job, '--rw=write', '--do_verify=0', '--end_fsync=1'),
  };
  const read: Step = {
    name: `volume read ${bytes / MiB}MiB`,
    stores: ['replicas'],
    needs: [write],
    cold: 'reads',
    readBytes: bytes,
    elapsedRatioMax: 0.7,
    run: (stage) => stage.fio(...job, '--rw=read'),
  };
  return [write, read];
}

const upload = (stage: Stage, { name, clients }: FileSet, to: string) =>
  stage.rclone('copy', `--transfers=${clients}`, '--s3-no-check-bucket', name, `${to}/${name}`);

/** Compares each object with its file. */
const download = (stage: Stage, { name, clients }: FileSet) =>
  stage.rclone('check', '--download', `--checkers=${clients}`, name, `${remote}/${name}`);

async function allAtOnce(stage: Stage, sets: Record<'writers' | 'readers', readonly FileSet[]>) {
  const outcomes = await Promise.allSettled([
    ...sets.writers.map((set, at) => upload(stage, set, `${remote}-${at}`)),
    ...sets.readers.map((set) => download(stage, set)),
  ]);
  for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason;
}

/** rclone sends a HEAD for each object, to get its time of modification. */
async function list(stage: Stage, sets: readonly FileSet[]): Promise<void> {
  const lines = (await stage.rclone('lsl', remote)).matchAll(/(\d+) \S+ \S+ (\S+)/g);
  const listed = [...lines].map(([, bytes, name]) => `${name} ${bytes}`);
  const expected = sets.flatMap(({ name, files, fileBytes }) =>
    Array.from({ length: files }, (_, at) => `${name}/file-${at} ${fileBytes}`),
  );
  checkListing(bucket, listed.sort(), expected.sort());
}
