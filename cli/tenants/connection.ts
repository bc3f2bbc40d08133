/** The two ways to the calls of `pileus apply`: the control socket, and the control API. */
import { Failure, isFailure } from '#common/failure';
import type { TenantCallName } from '#core/control';
import type { CallResult, CommandArguments } from '#core/control/calls/call-table';
import type { DataFolder } from '#membership/folder/data-folder';
import { call } from '#server/operator/client';

export type Call = <Name extends TenantCallName>(
  name: Name,
  args: CommandArguments<Name>,
) => Promise<CallResult<Name>>;

export interface Connection {
  readonly call: Call;
  /** The data folder or the address. */
  readonly place: string;
  /** The user who is logged in, if that user is in the default domain. */
  readonly user?: string | undefined;
}

export const localConnection = (folder: DataFolder): Connection => ({
  call: (name, args) => call(folder, name, args),
  place: folder.root,
});

export async function remoteConnection(env: NodeJS.ProcessEnv): Promise<Connection> {
  const { credentialsIn } = await import('../servers/credentials.ts');
  const { Session } = await import('../servers/session.ts');
  const session = await Session.open(await credentialsIn(env));
  // The catalog's address may not be reachable from here, as through a forwarded port.
  const place = session.credentials.identityUrl.replace(/(\/identity)?\/v3$/, '');
  if (!session.isAdmin) {
    const message = `The loaded openrc has no admin role at ${place}. Load an administrator's, or name the data folder with --data`;
    throw new Failure('denied', 'not-an-administrator', message);
  }
  const send: Call = async (name, args) => {
    try {
      return Object(await session.send('POST', `${place}/control/v1/tenants/${name}`, args)).result;
    } catch (cause) {
      if (!isFailure(cause, 'missing') || name !== 'tenant-project-list') throw cause;
      const message = `The cloud at ${place} runs a release without \`pileus apply\`. Upgrade it`;
      throw new Failure('conflict', 'old-controller', message, { cause });
    }
  };
  const { name, domain } = session.user;
  return { call: send, place, user: domain.id === 'default' ? name : undefined };
}
