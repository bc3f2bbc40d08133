/** The text output of `pileus up`. */

import { distribution } from '#common/system/distribution';
import { commandName, isInImage, shellWord } from '#common/system/environment';
import type { CloudInfo } from '#core/control/calls/call-results';
import type { MemberInvitation } from '#membership/call-table';
import { isLoopback } from '#membership/ports';
import type { CloudStatus, MissingRequirement } from '#membership/status/cloud-status';
import { downServices, outageText } from '#membership/status/service-problems';
import { catalogAt } from '#server/interfaces/endpoints';
import type { LastBackup } from './backup/last-backup.ts';
import { protectionText } from './commands/backup/backup-text.ts';
import { printableLine } from './commands/printable.ts';
import { runnable } from './hints.ts';
import { backupText, capacityText, survivalLines } from './status-summary.ts';

export interface WelcomeOptions {
  /** Whether to print secrets. Output that goes to a file or a journal may be read by others. */
  readonly secrets: boolean;
  readonly isVerbose?: boolean;
  readonly backup?: LastBackup | undefined;
}

export function renderWelcome(
  info: CloudInfo,
  status: CloudStatus,
  { secrets, isVerbose = false, backup }: WelcomeOptions,
): string {
  const { missingRequirements: missing } = status;
  const isStorage = info.only === 'storage';
  const head = [
    `Pileus is up${isStorage ? ' (storage only)' : ''}${caveatOf(status)}.`,
    ...renderOutages(status).map((outage) => `  ! ${outage}`),
  ];
  const untested = `Servers and networks are untested on ${distribution.name}: see docs/operator/install.md#supported-systems`;
  const sections = isInImage()
    ? [renderInContainer(info), renderMissing(missing)]
    : [
        renderEndpoints(info, isVerbose),
        renderLogin(info, secrets),
        renderTrust(info),
        renderFirstSteps(info, missing),
        [...(isStorage || distribution.isTested ? [] : [untested]), ...renderMissing(missing)],
        isVerbose
          ? renderClosing(info)
          : [runnable('More: pileus status --verbose. Stop: pileus down')],
      ];
  return [head, renderSummary(status, backup), ...sections]
    .map((lines) => lines.join('\n').trimEnd())
    .filter((text) => text !== '')
    .join('\n\n');
}

const field = (label: string, text: string | undefined): string[] =>
  text === undefined ? [] : [`  ${label.padEnd(12)}${text}`];

function renderSummary(status: CloudStatus, backup: LastBackup | undefined): string[] {
  const unhealthy = 'NOT HEALTHY. For the causes and remedies: pileus status';
  return [
    ...field('Health', status.healthy === true ? 'healthy' : unhealthy),
    ...field('Capacity', capacityText(status)),
    ...field('', status.capacity?.fill?.warning ?? undefined),
    ...survivalLines(status).flatMap((line, at) => field(at === 0 ? 'Resilience' : '', line)),
    ...field('Backup', protectionText(status.backup, Date.now()) ?? backupText(backup, Date.now())),
  ].map(runnable);
}

function renderEndpoints(info: CloudInfo, isVerbose: boolean): string[] {
  const { endpoints, admin } = info;
  const { dashboard } = endpoints;
  const main = [
    ...field('Dashboard', dashboard ? `${dashboard}   (in a browser)` : 'off (api.dashboard)'),
    ...field('S3', endpoints.s3),
  ];
  if (!isVerbose) return main;
  return [
    ...main,
    ...field('Swift v1', `${endpoints.swift_auth_v1}   (user ${admin.project}:${admin.username})`),
    ...field('Keystone', endpoints.identity),
    ...field('Nova', endpoints.compute),
    ...field('Neutron', endpoints.network),
    ...field('Cinder', endpoints.volume),
    ...field('Glance', endpoints.image),
    ...field('Barbican', endpoints.key_manager),
    ...field('all APIs', `${endpoints.api}   (${paths(info)})`),
    ...field('NBD', endpoints.nbd),
    ...field('Metrics', endpoints.metrics),
  ];
}

function renderLogin(info: CloudInfo, secrets: boolean): string[] {
  const { admin, s3, data } = info;
  return [
    `  user ${admin.username}, project ${admin.project}, domain ${admin.domain}${secrets && admin.password !== '' ? `, password ${admin.password}` : ''}`,
    ...(secrets && s3.access_key !== ''
      ? [`  S3 access key ${s3.access_key}, secret key ${s3.secret_key}`]
      : []),
    ...(secrets ? [] : [`  The password and the S3 keys are in ${data}/openrc`]),
    ...renderReplaced(info),
  ];
}

/** The names differ from the names in the guides, whose commands may follow. */
const renderFirstSteps = (
  { data, only }: CloudInfo,
  missing: readonly MissingRequirement[],
): string[] => [
  'Next steps:',
  `  . ${shellWord(`${data}/openrc`)}`,
  runnable('  pileus bucket create bucket1'),
  runnable('  pileus volume create disk1 --size 1GiB --export'),
  ...(only !== 'storage' && missing.every(({ coming }) => coming)
    ? [runnable('  pileus server create server1 --volume 10GiB && pileus server ssh server1')]
    : []),
];

const renderClosing = ({ data, only }: CloudInfo): string[] => [
  ...(only === 'storage'
    ? [
        `To add servers, networks and the other services: ${commandName} down --data ${shellWord(data)} && ${commandName} up --only all --data ${shellWord(data)}`,
        '',
      ]
    : []),
  `Configuration for clients: ${data}/openrc (shell), ${data}/clouds.yaml (openstack). Stop: ${commandName} down --data ${shellWord(data)}`,
];

/**
 * A container's own addresses mean nothing outside, so the text names ports unless a public address
 * is set.
 */
function renderInContainer(info: CloudInfo): string[] {
  const { endpoints, admin, data } = info;
  const place = (text: string | undefined) => {
    const url = URL.parse(text ?? '');
    return url === null ? 'off' : isLoopback(url.hostname) ? `port ${url.port}` : url.href;
  };
  const services = {
    S3: endpoints.s3,
    Dashboard: endpoints.dashboard,
    Swift: endpoints.swift,
    OpenStack: endpoints.api,
    NBD: endpoints.nbd,
  };
  return [
    ...Object.entries(services).map(([name, url]) => `  ${name.padEnd(12)}${place(url)}`),
    '',
    `  The user is ${admin.username}. Its password and S3 key are in ${data}/openrc`,
    ...renderReplaced(info),
    ...(info.ca === undefined ? [] : [`  TLS: clients must trust the CA in ${info.ca}`]),
    '',
    "Clients use this container's name or its published ports. Commands run inside it, as in:",
    '  docker exec NAME pileus status   or   kubectl exec POD -- pileus status',
  ];
}

export function renderInvitation({ token, host, machines, isForReturn }: MemberInvitation): string {
  if (isForReturn === true)
    return [
      `The cluster lacks ${machines} of its members. Within the next hour, run this on each machine that has disks of theirs:`,
      '',
      `  ${commandName} join ${token} --device FOLDER`,
      '',
      'Give --device for each disk, in any order. Keep the token secret: a member gets every key of the cloud.',
    ].join('\n');
  return [
    `To add ${machines === 1 ? 'a machine' : `up to ${machines} machines`} within the next hour, run there:`,
    '',
    `  ${commandName} join ${token}`,
    '',
    'Add --device FOLDER for each disk. Keep the token secret: a member gets every key of the cloud.',
    ...(isLoopback(host)
      ? [
          runnable(
            `Other machines cannot reach ${host}. For them, restart with: pileus down && pileus up --host ADDRESS`,
          ),
        ]
      : []),
  ].join('\n');
}

const isWithoutQuorum = ({ redundancy }: CloudStatus): boolean =>
  (redundancy?.unavailable ?? 0) > 0;

function caveatOf(status: CloudStatus): string {
  if (isWithoutQuorum(status)) return ', but NOT HEALTHY: requests fail until this is corrected';
  return renderOutages(status).length > 0 ? ', but not every service has started' : '';
}

export function renderOutages(status: CloudStatus): string[] {
  const { services, problems } = status;
  return isWithoutQuorum(status)
    ? problems.map((problem) => printableLine(runnable(problem)))
    : downServices(services).map(outageText);
}

/** Names the credentials that were replaced, and how to regain access. */
function renderReplaced({ admin, s3, data }: CloudInfo): string[] {
  const { username } = admin;
  return [
    ...(admin.password === ''
      ? [
          `  ${username}'s password was changed through the API and is not stored here. To reset it: ${commandName} user password ${shellWord(username)} --data ${shellWord(data)}`,
        ]
      : []),
    ...(s3.access_key === ''
      ? ['  The first S3 key was deleted. To create another: openstack ec2 credentials create']
      : []),
  ];
}

export const renderMissing = (missing: readonly MissingRequirement[]): string[] =>
  missing.map(({ what, reason, advice }) => `Unavailable: ${what}: ${reason}; ${advice}`);

/** The path of each service on the shared endpoint. */
function paths({ endpoints }: CloudInfo): string {
  const first = (url: string) => new URL(url).pathname.split('/')[1] ?? '';
  const running = catalogAt(endpoints).filter(({ type }) => type !== 'image' || type in endpoints);
  return [...new Set(running.map(({ url }) => `/${first(url)}`))].join(' ');
}

export function renderTrust({ ca }: CloudInfo): string[] {
  if (ca === undefined) return [];
  return [
    `TLS: clients must trust the CA in ${ca}. openrc tells them to;`,
    '  for the whole machine (as root):',
    `  ${distribution.trustCa(shellWord(ca))}`,
    '',
  ];
}
