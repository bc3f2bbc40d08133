/** The scenarios of the transfer benchmark. Each gives a row for its upload and its download. */
import type { ClientName } from './clients.ts';
import type { Layout } from './stores.ts';

export interface Scenario {
  readonly name: string;
  readonly client: ClientName;
  readonly layout: Layout;
  readonly isTls: boolean;
  readonly isSftp: boolean;
  /** One drive of each store is missing. */
  readonly isDegraded: boolean;
  readonly files: number;
  readonly fileBytes: number;
}

const mebibyte = 1024 * 1024;

/** In running order: neighbours share their stores, and no drive returns once it is lost. */
export function scenariosOf(largeBytes: number): Scenario[] {
  const of = (client: ClientName, layout: Layout, how: Partial<Scenario> = {}): Scenario => {
    const { isTls = false, isSftp = false, isDegraded = false } = how;
    const { files = 1, fileBytes = largeBytes } = how;
    const protocol = isSftp ? 'ssh' : isTls ? 'tls' : 'http';
    const size = fileBytes < mebibyte ? `${fileBytes / 1024}KiB` : `${fileBytes / mebibyte}MiB`;
    const amount = files === 1 ? size : `${files}x${size}`;
    const name = `${client} ${isDegraded ? 'degraded' : layout} ${protocol} ${amount}`;
    return { name, client, layout, isTls, isSftp, isDegraded, files, fileBytes };
  };
  const fileBytes = largeBytes / 4;
  const mebibytes = Math.ceil(fileBytes / mebibyte);
  return [
    of('rclone', 'single'),
    of('restic', 'single', { fileBytes }),
    of('s5cmd', 'single', { fileBytes }),
    of('s5cmd', 'single', { files: mebibytes, fileBytes: mebibyte }),
    of('s5cmd', 'single', { files: 8 * mebibytes, fileBytes: 4096 }),
    of('rclone', 'single', { isTls: true }),
    of('aws', 'single', { isTls: true, fileBytes }),
    ...(['sftp', 'rclone'] as const).flatMap((client) => [
      of(client, 'single', { isSftp: true }),
      of(client, 'single', { isSftp: true, files: 4 * mebibytes, fileBytes: 4096 }),
    ]),
    of('rclone', 'replicated'),
    of('s5cmd', 'replicated', { files: 8 * mebibytes, fileBytes: 4096 }),
    ...[false, true].flatMap((isTls) =>
      [false, true].map((isDegraded) => of('rclone', 'erasure', { isTls, isDegraded })),
    ),
    of('rclone', 'cluster', { fileBytes }),
  ];
}

/** A filter is words that must all be in a scenario's name. No filter selects everything. */
export function selectScenarios<T extends Pick<Scenario, 'name'>>(
  all: readonly T[],
  filters: readonly string[],
): T[] {
  const matches = ({ name }: T, filter: string) =>
    filter.split(' ').every((word) => name.split(' ').includes(word));
  return all.filter((one) => filters.length === 0 || filters.some((text) => matches(one, text)));
}
