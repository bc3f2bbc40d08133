/** The options and the results of `pileus bench cluster`. */
import type { Figures } from './turns.ts';

export const parts = {
  first: 'small files by rclone, right after the start',
  refill: "four large files, and then the replacement of a member's disks",
  requests: 'PUTs and GETs of 4 KiB and 1 MiB from 32 clients',
  small: 'small files by rclone',
  large: 'a large file by rclone, in parts of 16 MiB',
  restic: 'a backup and a restore',
  cold: 'downloads from a cold page cache',
  volumes: 'fio on a volume, against Ceph RBD',
  rest: 'a warm upload, an idle minute and an upload after --rest; only if named',
  links: 'links of 1 Gbit/s, and then one of 100 Mbit/s',
  down: 'requests and a large file with one node killed',
};
export type Part = keyof typeof parts;

export interface ClusterOptions {
  readonly only: readonly string[];
  readonly stores?: readonly string[];
  readonly rows?: RegExp;
  readonly coded: boolean;
  readonly floor: boolean;
  readonly rest: number;
  readonly size: number;
  readonly rounds: number;
  readonly duration: number;
  readonly folder: string;
  readonly programs?: string;
  readonly checkout?: string;
  readonly baseline?: string;
  readonly json?: string;
}

export interface ClusterRow {
  /** It ends with the unit of the figures, unless that is a request. */
  readonly name: string;
  /** Null for a store that failed. */
  readonly stores: Readonly<Record<string, Figures | null>>;
}
