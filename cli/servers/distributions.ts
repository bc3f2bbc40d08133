/** The distributions that can be named as an image, with their official addresses for x86-64. */
import { Option } from 'commander';
import { parseUrl } from '#common/input/urls';
import { argumentOf } from '../commands/options.ts';

export interface Distribution {
  /** Also the user that cloud-init creates. */
  readonly distro: string;
  readonly site: string;
  /** This folder has the image, and the list of checksums, such as `SHA512SUMS`. */
  readonly folder: string;
  readonly file: string;
  readonly hash: 'sha256' | 'sha512';
}

const debian = (version: string, codename: string): Distribution => ({
  distro: 'debian',
  site: 'https://cloud.debian.org/images/cloud',
  folder: `${codename}/latest`,
  file: `debian-${version}-genericcloud-amd64.qcow2`,
  hash: 'sha512',
});

const ubuntu = (version: string, codename: string): Distribution => ({
  distro: 'ubuntu',
  site: 'https://cloud-images.ubuntu.com',
  folder: `releases/${codename}/release`,
  file: `ubuntu-${version}-server-cloudimg-amd64.img`,
  hash: 'sha256',
});

export const distributions: ReadonlyMap<string, Distribution> = new Map([
  ['debian-12', debian('12', 'bookworm')],
  ['debian-13', debian('13', 'trixie')],
  ['ubuntu-22.04', ubuntu('22.04', 'jammy')],
  ['ubuntu-24.04', ubuntu('24.04', 'noble')],
]);

export const distributionNames = [...distributions.keys()].join(', ');

export const mirrorOption = (): Option =>
  new Option('--mirror <url>', "a copy of the distribution's download site")
    .env('PILEUS_IMAGE_MIRROR')
    .argParser(argumentOf((text) => parseUrl(text).href.replace(/\/+$/, '')));
