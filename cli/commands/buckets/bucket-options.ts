/** The options that `pileus bucket create` and `pileus bucket set` share. */
import { type Command, Option } from 'commander';
import { badInput } from '#common/input/bad-input';
import { parseSpanIn } from '#common/input/quantities';
import { parseOrigin } from '#common/input/urls';
import type { LockOption } from '#proxy';
import { argumentOf, integerArgument } from '../options.ts';

export interface BucketOptions {
  readonly versioning?: 'on' | 'off';
  readonly encryption?: 'on' | 'off';
  readonly website?: 'on' | 'off';
  readonly disks?: 'ssd' | 'hdd' | 'auto';
  readonly expireDays?: number;
  readonly expireVersionsDays?: number;
  readonly cors?: readonly string[];
  readonly objectLock?: LockOption;
}

const daysArgument = argumentOf((text) =>
  text === 'none' ? 0 : parseSpanIn('days', text, { min: 1, max: 36_500 }),
);

const originsArgument = argumentOf((text) =>
  text === 'none' ? [] : text.split(',').map(parseOrigin),
);

export const lockArgument = argumentOf((text): LockOption => {
  if (text === 'on') return {};
  const [, word, count, unit] = /^(governance|compliance):(\d+)([dy])$/i.exec(text) ?? [];
  if (word === undefined || count === undefined)
    throw badInput(
      'expected a mode and a period, such as compliance:30d or governance:1y, or on for no default retention. Object Lock cannot be turned off',
    );
  const mode = word.toLowerCase() === 'governance' ? 'GOVERNANCE' : 'COMPLIANCE';
  return unit?.toLowerCase() === 'd'
    ? { mode, days: integerArgument(1, 36_500)(count) }
    : { mode, years: integerArgument(1, 100)(count) };
});

/** As `lockArgument` reads it. */
export const formatLock = ({ mode, days, years }: LockOption): string =>
  mode === undefined ? 'on' : `${mode.toLowerCase()}:${days ? `${days}d` : `${years}y`}`;

export const withBucketOptions = (command: Command): Command =>
  command
    .addOption(
      new Option(
        '--versioning <state>',
        'keep overwritten and deleted objects as old versions',
      ).choices(['on', 'off']),
    )
    .option(
      '--expire-days <n>',
      'delete objects, and end unfinished uploads, so many days after their upload, or none',
      daysArgument,
    )
    .option(
      '--expire-versions-days <n>',
      'delete old versions so many days after they became old, or none',
      daysArgument,
    )
    .addOption(
      new Option('--encryption <state>', 'encrypt new objects on disk').choices(['on', 'off']),
    )
    .addOption(
      new Option(
        '--website <state>',
        'serve it to anyone as a static site, with index.html and 404.html; off makes it private',
      ).choices(['on', 'off']),
    )
    .addOption(
      new Option(
        '--disks <class>',
        'the class of disks for its objects, which are moved there; auto puts large ones on hard disks',
      ).choices(['ssd', 'hdd', 'auto']),
    )
    .option(
      '--cors <origins>',
      'let the pages of these comma-separated origins call it, or none',
      originsArgument,
    )
    .option(
      '--object-lock <retention>',
      'keep each new version from deletion, as in compliance:30d or governance:1y, or on for no default; turns versioning on, and cannot be turned off',
      lockArgument,
    );

/** The arguments of the call; undefined if no option was given. */
export function changesOf({
  versioning,
  encryption,
  website,
  expireDays,
  expireVersionsDays,
  cors,
  objectLock,
  disks,
}: BucketOptions) {
  const changes = {
    versioning: versioning && versioning === 'on',
    encryption: encryption && encryption === 'on',
    website: website && website === 'on',
    ...{ expireDays, expireVersionsDays, corsOrigins: cors, objectLock, disks },
  };
  return Object.values(changes).some((value) => value !== undefined) ? changes : undefined;
}
