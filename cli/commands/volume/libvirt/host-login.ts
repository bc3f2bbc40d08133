/** What `volume hook install` stores on a KVM host. Only root can read the file. */
import * as fs from 'node:fs';
import Type, { type Static } from 'typebox';
import { Value } from 'typebox/value';
import { Failure } from '#common/failure';
import { ifThere } from '#common/if-there';
import { RemoteVolumes } from '../remote/remote-volumes.ts';

export const loginFile = '/etc/libvirt/pileus.json';
export const caFile = '/etc/libvirt/pileus-ca.pem';

const hostLogin = Type.Object({
  /** The name of this host's exports. No other host has this name, whatever that host is called. */
  exportName: Type.String(),
  credentials: Type.Object({
    identityUrl: Type.String(),
    auth: Type.Object({}),
    caFile: Type.Optional(Type.String()),
    region: Type.Optional(Type.String()),
  }),
});
export type HostLogin = Static<typeof hostLogin>;

export interface Host {
  readonly cloud: RemoteVolumes;
  readonly exportName: string;
}

export function requireRoot(): void {
  if (process.getuid?.() !== 0)
    throw new Failure('denied', 'needs-root', "libvirt's hook needs root privileges. Use sudo -E");
}

/** A damaged file counts as missing, so that the installation replaces it. */
export function findHostLogin(): HostLogin | undefined {
  requireRoot();
  const text = ifThere(() => fs.readFileSync(loginFile, 'utf8')) ?? '';
  try {
    const stored: unknown = JSON.parse(text);
    return Value.Check(hostLogin, stored) ? stored : undefined;
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
}

export function requireHostLogin(): HostLogin {
  const login = findHostLogin();
  if (login !== undefined) return login;
  const message = `This host has no valid ${loginFile}. Load an openrc, and run: pileus volume hook install`;
  throw new Failure('missing', 'hook-missing', message);
}

export async function openHost(): Promise<Host> {
  const { credentials, exportName } = requireHostLogin();
  return { cloud: await RemoteVolumes.open(credentials), exportName };
}
