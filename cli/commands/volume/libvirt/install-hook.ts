/** Installs libvirt's hook with a login of its own, and removes it. Both can be repeated. */
import * as fs from 'node:fs';
import { hostname } from 'node:os';
import { dirname } from 'node:path';
import { Failure, ifThere, randomHex, systemRandom } from '#common';
import { systemPath } from '#common/system/distribution';
import { launcherPath, shellWord } from '#common/system/environment';
import { signalPid } from '#common/system/processes';
import { authOf, createCredential } from '#common/volume-client/application-credentials';
import { adminCredentials, type Credentials, credentialsIn } from '../../../servers/credentials.ts';
import { Session, unless } from '../../../servers/session.ts';
import { type DataOptions, folderOf, print } from '../../options.ts';
import { linksRoot } from './domain-xml.ts';
import { exportPrefix, GuestVolume } from './guest-volume.ts';
import {
  caFile,
  findHostLogin,
  type Host,
  type HostLogin,
  loginFile,
  openHost,
  requireRoot,
} from './host-login.ts';

const hookFile = '/etc/libvirt/hooks/qemu.d/pileus';
const profiles = '/etc/apparmor.d';
const socketRule = `${linksRoot}/*/link rw,\n`;

/** Guests without a volume never depend on this program. AppArmor lets libvirt run `env`. */
const hookScript = () => `#!/bin/sh
# Written by: pileus volume hook install
PATH=$PATH:${systemPath}
xml=$(cat)
case $2:$xml in
  migrate:*${linksRoot}/* | prepare:*${linksRoot}/* | started:*${linksRoot}/*) ;;
  release:*) grep -qsxF -e "$1" ${linksRoot}/*/guest || exit 0 ;;
  *) exit 0 ;;
esac
printf '%s\\n' "$xml" | /usr/bin/env ${shellWord(launcherPath)} volume hook run -- "$1" "$2"
`;

/** The host finds and takes volumes. The host cannot create or delete volumes. */
const requests = [
  ['GET', 'volumes/**'],
  ['POST', 'volumes/*/exports**'],
  ['DELETE', 'volumes/*/exports/*'],
] as const;

export async function installHook(
  options: DataOptions & { readonly rotate?: true },
): Promise<void> {
  requireRoot();
  if (!fs.existsSync('/etc/libvirt'))
    throw new Failure(
      'missing',
      'tool-missing',
      'This machine has no /etc/libvirt. Install libvirt',
    );
  const own = process.env.OS_AUTH_URL
    ? await credentialsIn(process.env)
    : await adminCredentials(folderOf(options));
  const session = await Session.open(own);
  if (own.caFile !== undefined) replaceFile(caFile, fs.readFileSync(own.caFile, 'utf8'), 0o644);
  const place = {
    identityUrl: own.identityUrl,
    ...(own.caFile && { caFile }),
    ...(own.region && { region: own.region }),
  };
  const known = findHostLogin();
  const login = await ensureLogin(session, place, { known, rotates: options.rotate === true });
  replaceFile(loginFile, JSON.stringify(login), 0o600);
  replaceFile(hookFile, hookScript(), 0o755);
  allowSockets();
  reloadLibvirt();
  await moveExports(await openHost());
  print(
    `Installed ${hookFile}. It takes volumes as ${session.user.name} of the project ${session.project.name}.`,
  );
  const former = credentialIdOf(known);
  if (former !== undefined && former !== credentialIdOf(login))
    print(
      `This host no longer uses its former login. Unless another host does, run: openstack application credential delete ${former}`,
    );
  print('To give a guest a volume, run: pileus volume plug VOLUME GUEST');
}

/** Keeps the credential that an earlier installation created, while that credential works. */
async function ensureLogin(
  session: Session,
  place: Omit<HostLogin['credentials'], 'auth'>,
  { known, rotates }: { readonly known: HostLogin | undefined; readonly rotates: boolean },
): Promise<HostLogin> {
  const isGiven = process.env.OS_AUTH_TYPE === 'v3applicationcredential';
  if (known !== undefined && !isGiven && !rotates) {
    const credentials = { ...place, auth: known.credentials.auth };
    const former = await findSession(credentials);
    if (former?.user.id === session.user.id && former.project.id === session.project.id)
      return { ...known, credentials };
  }
  const name = `${exportPrefix}${hostname().replace(/\W/g, '-').slice(0, 32)}-${randomHex(systemRandom, 6)}`;
  const description = `The libvirt hook of ${hostname()}`;
  const auth = isGiven
    ? session.credentials.auth
    : authOf(await createCredential(session, { name, description, requests }));
  return { exportName: known?.exportName ?? name, credentials: { ...place, auth } };
}

/**
 * An export ends with its credential. Repeating the export's creation moves it to the new
 * credential, and keeps its secret.
 */
async function moveExports({ cloud: { api }, exportName: name }: Host): Promise<void> {
  for (const { id, guest } of GuestVolume.all()) {
    const isOwn = (await api.find('volume', id)) && (await api.findExport(id, name));
    const problem = isOwn
      ? (await api.ensureExport(id, { name, tls: true })).problem
      : 'The new login has no export of it.';
    if (problem === undefined) continue;
    const message = `The hook is installed, but the guest ${guest} still uses volume ${id} with the former login. ${problem} Keep that login until the guest has stopped or migrated`;
    throw new Failure('conflict', 'volume-in-use', message);
  }
}

const credentialIdOf = (login: HostLogin | undefined): string | undefined =>
  Object(login?.credentials.auth).identity?.application_credential?.id;

const findSession = (credentials: Credentials) =>
  unless('missing', unless('denied', Session.open(credentials)));

export function uninstallHook(): void {
  const login = findHostLogin();
  for (const volume of GuestVolume.all()) volume.refuseOtherGuest();
  for (const file of [hookFile, loginFile, caFile]) fs.rmSync(file, { force: true });
  const id = credentialIdOf(login);
  print(
    `Removed the hook.${id ? ` Its login stays valid until: openstack application credential delete ${id}` : ''}`,
  );
}

/** AppArmor's profile of a guest has its disk files, but not the socket of an NBD disk. */
function allowSockets(): void {
  const profile = ifThere(() => fs.readFileSync(`${profiles}/abstractions/libvirt-qemu`, 'utf8'));
  if (profile === undefined) return;
  const file = profile.includes('abstractions/libvirt-qemu.d')
    ? `${profiles}/abstractions/libvirt-qemu.d/pileus`
    : `${profiles}/local/abstractions/libvirt-qemu`;
  const rules = ifThere(() => fs.readFileSync(file, 'utf8')) ?? '';
  if (!rules.includes(socketRule)) replaceFile(file, `${rules}\n${socketRule}`, 0o644);
}

/** libvirt looks for hooks at its start and at SIGHUP, which disturbs no guest. */
function reloadLibvirt(): void {
  const pid = Number(ifThere(() => fs.readFileSync('/run/libvirt/qemu/driver.pid', 'utf8')));
  const program = ifThere(() => fs.readFileSync(`/proc/${pid}/comm`, 'utf8')) ?? '';
  if (/^(libvirtd|virtqemud)$/m.test(program)) signalPid(pid, 'SIGHUP');
}

/** libvirt runs every executable file of its folder, so the mode comes last. */
function replaceFile(path: string, text: string, mode: number): void {
  const temporary = `${dirname(path)}/.pileus-new`;
  fs.mkdirSync(dirname(path), { recursive: true });
  fs.rmSync(temporary, { force: true });
  fs.writeFileSync(temporary, text, { mode: 0o600, flush: true });
  fs.chmodSync(temporary, mode);
  fs.renameSync(temporary, path);
}
