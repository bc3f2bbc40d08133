/** `pileus bucket …`: the buckets of all projects, without an S3 client. */

import { Argument, type Command, Option } from 'commander';
import { renderBytes } from '#common/amounts';
import type { BucketDetails, BucketSummary, Cursor } from '#core/control/calls/storage-call-table';
import type { Code } from '#quorum';
import { call, checkSupported } from '#server/operator/client';
import { summaries } from '../../summaries.ts';
import { forceOption } from '../disks/risk-options.ts';
import { cloudCommand, folderOf, groupCommand, type OutputOptions, print } from '../options.ts';
import { printPages, renderFields } from '../table.ts';
import { confirmRegions } from '../users/regions.ts';
import { withAbilities } from './abilities.ts';
import { accessCommand } from './access.ts';
import { type BucketOptions, changesOf, withBucketOptions } from './bucket-options.ts';
import { duCommand } from './du.ts';
import { parseCode, renderForecast } from './erasure.ts';
import { importCommand } from './import.ts';
import { bytesLimit, countLimit, renderLimit, renderUsage } from './limits.ts';
import { linkCommands } from './links.ts';
import { type BucketInput, byName, commandOn, withInput } from './naming.ts';
import { restoreCommands } from './restore.ts';
import { renderShardCount, shardCommands } from './shards.ts';
import { confirmDeletion, runTask, type TaskInput, taskCommands } from './tasks.ts';

interface Input extends BucketInput, BucketOptions {
  readonly size?: number;
  readonly quota?: number;
  readonly objects?: number;
  readonly public?: boolean;
  readonly erasure?: true | Code;
  readonly force?: boolean;
  readonly state?: 'on' | 'off';
  readonly list?: boolean;
  readonly keepLinks?: true;
  readonly user?: string;
  readonly readOnly?: boolean;
}

const examples = `
Examples:
  pileus bucket create photos --quota 10GiB
  pileus bucket create backups --erasure     takes less space than replicas
  pileus bucket set photos --versioning on --expire-versions-days 30
  pileus bucket create site --website on     prints the site's address
  pileus bucket restore photos --at -1d      as it was yesterday, after a preview
  pileus bucket rename photos new/ 2026/     continues on the server
  pileus bucket du photos                    shows what uses the space
  pileus user create ann --bucket photos     prints an S3 key for this bucket only`;

const ofBucket = (name: string, about: string): Command => byName(cloudCommand(name, about));
const named = ({ bucket, project }: BucketInput) => ({ container: bucket, project });

/** An action that prints the bucket as it is afterwards. */
const showing = (act: (input: Input) => Promise<BucketDetails>) =>
  withInput(async (input: Input) => {
    const bucket = await act(input);
    print(input.json === true ? bucket : renderBucket(bucket) + linksNote(input, bucket));
  });

function linksNote(input: Input, bucket: BucketDetails): string {
  if ((input.state ?? input.website) !== 'off') return '';
  const remedy = `To end them, run: ${commandOn(input, 'end-links')}`;
  if (input.keepLinks || bucket.public !== 'off')
    return `\n\nExisting links keep working. ${remedy}`;
  const keys = '\n\nNew temporary URLs need a new Temp-URL-Key.';
  return bucket.refuses_v2_links
    ? keys
    : `${keys}\nPresigned URLs of Signature Version 2, which boto3 and s3cmd make, keep working. ${remedy}`;
}

export function bucketCommand(): Command {
  const show = ofBucket('show', "show a bucket's usage, quota and access").action(
    showing((input) => call(folderOf(input), 'bucket-show', named(input))),
  );
  const cancel = ofBucket(
    'cancel-conversion',
    'stop converting the stored objects to an erasure code or a class of disks; new objects keep getting it',
  ).action(showing((input) => call(folderOf(input), 'bucket-conversion-cancel', named(input))));
  return groupCommand('bucket', summaries.bucket, [
    ...[listCommand(), createCommand(), show, setCommand(), duCommand(), quotaCommand()],
    ...[...restoreCommands(), accessCommand(), publicCommand(), ...linkCommands()],
    ...[...grantCommands(), cancel, deleteCommand(), importCommand(), ...shardCommands()],
    ...taskCommands(),
  ]).addHelpText('after', examples);
}

function deleteCommand(): Command {
  const command = ofBucket('delete', 'delete a bucket, which must be empty without --with-objects')
    .option('--with-objects', 'first delete its objects, their versions and unfinished uploads')
    .option('--yes', 'with --with-objects: delete without asking');
  return command.action(
    withInput(async (input: TaskInput & { readonly withObjects?: true }) => {
      if (input.withObjects) {
        await confirmDeletion(command, input, `Delete bucket ${input.bucket} and all its objects?`);
        return await runTask(input, { action: 'delete-bucket', selection: [] });
      }
      const deleted = await call(folderOf(input), 'bucket-delete', named(input));
      print(input.json ? deleted : `Deleted bucket ${deleted.name} of project ${deleted.project}.`);
    }),
  );
}

interface ListOptions extends OutputOptions {
  readonly project?: string;
  readonly deletedProjects?: boolean;
  readonly prefix?: string;
}

function listCommand(): Command {
  const about = 'list the buckets of deleted projects instead; this searches every device';
  return cloudCommand('list', 'list the buckets of all projects, with their usage')
    .option('--project <project>', 'only the buckets of this project, by name or id')
    .addOption(new Option('--deleted-projects', about).conflicts('project'))
    .option('--prefix <text>', 'only names that begin with this')
    .action((options: ListOptions) => {
      const { project, deletedProjects, prefix } = options;
      return printPages(options, {
        read: (after?: Cursor) =>
          call(folderOf(options), 'bucket-list', { project, deletedProjects, prefix, after }),
        headings: ['name', 'project', 'objects', 'size', 'quota', 'access', 'created'],
        cellsOf: (one: BucketSummary) => [
          ...[one.name, one.project, String(one.objects), renderBytes(one.bytes)],
          ...[
            renderLimit(one.quota.bytes, 'bytes'),
            accessWords[one.public],
            one.created.slice(0, 10),
          ],
        ],
      });
    });
}

function createCommand(): Command {
  const command = cloudCommand('create', 'create a bucket')
    .argument('<bucket>', 'its name, unique in the cloud')
    .option('--project <project>', 'its project, created if necessary (default: admin)')
    .option('--quota <size>', 'the most that it may store, such as 10GiB', bytesLimit)
    .option('--objects <n>', 'the most objects that it may store', countLimit)
    .option('--public', 'let anyone read its objects')
    .option(
      '--erasure [code]',
      'use an erasure code such as 4+2 (default: the best for the hardware); converts an existing bucket',
      parseCode,
    )
    .addOption(forceOption());
  return withBucketOptions(command).action(
    withInput(async (input: Input) => {
      const { erasure, force } = input;
      if (input.objectLock && input.versioning === 'off')
        command.error('error: --object-lock needs versioning');
      if (input.expireVersionsDays && input.versioning !== 'on' && !input.objectLock)
        command.error('error: --expire-versions-days needs --versioning on');
      if (erasure && input.disks === 'ssd')
        command.error(
          'error: fragments are stored on hard disks, so --erasure excludes --disks ssd',
        );
      const changes = changesOf(input);
      await checkSupported(folderOf(input), 'bucket-set', changes ?? {});
      const forecast =
        erasure &&
        (await call(folderOf(input), 'forecast-code', {
          force,
          ...(erasure !== true && { code: erasure }),
        }));
      const created = await call(folderOf(input), 'bucket-create', {
        ...named(input),
        quotaBytes: input.quota,
        quotaObjects: input.objects,
        access: input.public === true ? 'read' : undefined,
        code: forecast?.code,
      });
      const path = { container: created.name, project: created.project_id };
      const bucket = changes
        ? await call(folderOf(input), 'bucket-set', { ...path, ...changes })
        : created;
      if (input.json === true)
        print({ ...bucket, ...(forecast && { survives: forecast.survives }) });
      else print(renderBucket(bucket) + (forecast ? `\n\n${await renderForecast(forecast)}` : ''));
    }),
  );
}

function setCommand(): Command {
  const command = withBucketOptions(
    ofBucket(
      'set',
      "change a bucket's versioning, expiry, Object Lock, encryption, website, CORS or disks",
    ),
  ).option('--keep-links', 'with --website off: let existing links keep working');
  return command.action(
    showing((input) => {
      const changes = changesOf(input) ?? command.error('error: give an option to change');
      return call(folderOf(input), 'bucket-set', {
        ...named(input),
        ...changes,
        keepLinks: input.keepLinks,
      });
    }),
  );
}

function quotaCommand(): Command {
  return ofBucket('quota', "set or show a bucket's quota; for a project, see `pileus quota`")
    .argument('[size]', 'the most that it may store, such as 10GiB, or none', bytesLimit)
    .option('--objects <n>', 'the most objects that it may store, or none', countLimit)
    .action(
      showing((input) => {
        const { size: quotaBytes, objects: quotaObjects } = input;
        return (quotaBytes ?? quotaObjects) === undefined
          ? call(folderOf(input), 'bucket-show', named(input))
          : call(folderOf(input), 'bucket-quota', { ...named(input), quotaBytes, quotaObjects });
      }),
    );
}

function publicCommand(): Command {
  const about = 'off makes it private: it blocks public policies and ACLs, and ends its links';
  const command = ofBucket('public', "let anyone read a bucket's objects, or stop that")
    .addArgument(new Argument('<state>', about).choices(['on', 'off']))
    .option('--list', 'with on: also let anyone list the objects')
    .option('--keep-links', 'with off: let existing links keep working');
  return command.action(
    showing((input) => {
      if (input.list === true && input.state === 'off') command.error('error: --list needs on');
      if (input.keepLinks && input.state === 'on') command.error('error: --keep-links needs off');
      const access = input.state === 'off' ? 'off' : input.list === true ? 'list' : 'read';
      return call(folderOf(input), 'bucket-public', {
        ...named(input),
        access,
        keepLinks: input.keepLinks,
      });
    }),
  );
}

function grantCommands(): Command[] {
  const grant = ofBucket(
    'grant',
    "let an IAM user, or a user of another project, read and write a bucket's objects",
  )
    .argument('<user>', 'name or id')
    .option('--read-only', 'only list and read them')
    .action(
      showing(({ user, readOnly, ...input }) =>
        call(folderOf(input), 'bucket-grant', { ...named(input), user, readOnly }),
      ),
    );
  const revoke = ofBucket(
    'revoke',
    "remove a user's grant; as in S3, the user can still read its own uploads, unless the bucket has BucketOwnerEnforced",
  )
    .argument('<user>', 'name or id')
    .action(
      withInput(async ({ user, ...input }: Input) => {
        const bucket = await call(folderOf(input), 'bucket-revoke', { ...named(input), user });
        print(input.json === true ? bucket : renderBucket(bucket));
        await confirmRegions(folderOf(input));
      }),
    );
  return [grant, revoke];
}

const accessWords = {
  off: 'private',
  links: 'links',
  'per-object': 'per-object',
  read: 'public-read',
  list: 'public-list',
  custom: 'public-custom',
};

const publicTexts = {
  off: 'off',
  links: 'only by temporary URLs',
  'per-object': 'only objects that have a public ACL or a link',
  read: 'anyone can read objects',
  list: 'anyone can list and read objects',
  custom: 'a bucket policy or an ACL admits anyone',
};

function renderBucket(bucket: BucketDetails): string {
  const { quota, versions, uploads, grants } = bucket;
  const counts = [
    renderUsage(bucket.objects, quota.objects, 'count'),
    ...(versions > 0 ? [`${versions} older versions`] : []),
    ...(uploads > 0 ? [`${uploads} unfinished uploads`] : []),
  ];
  const users = grants.map(({ user, can }) => withAbilities(user, can));
  return renderFields({
    name: bucket.name,
    project: `${bucket.project} (${bucket.project_id})`,
    created: bucket.created,
    objects: counts.join(', '),
    size: renderBytes(bucket.bytes),
    compression: renderSaving(bucket),
    quota: renderLimit(quota.bytes, 'bytes'),
    public: publicTexts[bucket.public],
    links: bucket.refuses_v2_links
      ? 'Signature Version 2 is refused; see `pileus bucket allow-v2-links`'
      : undefined,
    grants: users.join(', ') || undefined,
    versioning: bucket.versioning,
    expiry: renderExpiry(bucket),
    transitions: renderRules(bucket.transition_rules ?? 0),
    'Object Lock': renderLock(bucket),
    encryption: bucket.encryption ?? undefined,
    website: bucket.website_urls?.join('  ') || undefined,
    CORS: bucket.cors_origins?.join(', ') || undefined,
    layout: `policy ${bucket.storage_policy}, ${renderShardCount(bucket.sharding)}`,
    disks: renderDisks(bucket),
    converting:
      typeof bucket.converted_objects === 'number'
        ? `to ${bucket.erasure_code ?? 'its class of disks'}, ${bucket.converted_objects} of ${bucket.objects + versions} objects and versions done`
        : undefined,
    'not converted': renderUnconverted(bucket),
  });
}

function renderSaving({ name, compression }: BucketDetails): string | undefined {
  if (compression === undefined) return undefined;
  const { objects, bytes, saved_bytes: saved, is_complete } = compression;
  const text = saved > 0 ? `saves ${renderBytes(saved)} of ${renderBytes(bytes)}` : 'saves nothing';
  if (is_complete) return saved > 0 ? text : undefined;
  return `${text} in the first ${objects} objects; \`pileus bucket du ${name}\` counts all`;
}

function renderDisks({ disks, has_disk_classes: hasClasses }: BucketDetails): string | undefined {
  if (hasClasses === true) return disks ?? 'auto: large objects on hard disks, others on SSDs';
  return disks ? `${disks}, without effect while the cloud uses no classes of disks` : undefined;
}

function renderUnconverted({ unconverted }: BucketDetails): string | undefined {
  const { shared = 0, too_large: large = 0, unreadable = 0 } = unconverted ?? {};
  const reasons = [
    shared > 0 && `${shared} share their data with copies, and would take more space`,
    large > 0 && `${large} do not fit into the free space`,
    unreadable > 0 && `${unreadable} cannot be read (see \`pileus verify\`)`,
  ];
  return reasons.filter(Boolean).join('; ') || undefined;
}

function renderLock({ object_lock: lock }: BucketDetails): string | undefined {
  if (!lock) return undefined;
  if (lock.mode === undefined) return 'on, without a default retention';
  const period = lock.days ? `${lock.days} days` : `${lock.years} years`;
  return `${lock.mode.toLowerCase()} mode, new versions cannot be deleted for ${period}`;
}

function renderExpiry(bucket: BucketDetails): string | undefined {
  const { expire_days: objects, expire_versions_days: versions, lifecycle_rules = 0 } = bucket;
  const own = [
    ...(objects ? [`objects after ${objects} days`] : []),
    ...(versions ? [`old versions after ${versions} days`] : []),
  ];
  const others = lifecycle_rules - own.length - (bucket.transition_rules ?? 0);
  const { expire_uploads_days: days } = bucket;
  if (days) own.push(`unfinished uploads after ${days} days`);
  return [...own, renderRules(others) ?? []].flat().join(', ') || undefined;
}

const renderRules = (count: number): string | undefined =>
  count > 0 ? `${count} rule${count === 1 ? '' : 's'} of S3 clients` : undefined;
