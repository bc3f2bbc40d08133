/**
 * The listener that initiators connect to, and the limits on the initiators that have not logged
 * in.
 */
import { createServer } from 'node:net';
import { type Clock, Failure, type Logger, type Net } from '#common';
import { Connection } from './connection.ts';
import { serveDiscovery } from './discovery.ts';
import { Login, type LoginParts } from './login.ts';
import { OpenTargets, type OpenTargetsParts } from './open-targets.ts';
import { protocolFailure } from './pdu.ts';

export interface PortalParts extends LoginParts, OpenTargetsParts {
  /** The names of all targets. */
  list(): Promise<readonly string[]>;
  readonly clock: Clock;
  readonly net: Pick<Net, 'listen'>;
  readonly log: Logger;
}

const connectionsMax = 2048;
/** At the limit the oldest login ends, so that idle connections cannot lock initiators out. */
export const loginsMax = 256;
/** The time limit of a login, and of a whole discovery session. */
export const loginMsMax = 30_000;

export class Portal {
  readonly targets: OpenTargets;
  private readonly parts: PortalParts;
  private readonly connections = new Set<Connection>();
  /** The connections that have not authenticated, oldest first. */
  private readonly logins = new Set<Connection>();
  private readonly server = createServer({ noDelay: true }, (socket) =>
    this.accept(new Connection(socket, this.parts.log)),
  );

  constructor(parts: PortalParts) {
    this.parts = parts;
    this.targets = new OpenTargets(parts, connectionsMax - loginsMax);
    this.server.maxConnections = connectionsMax + 1;
  }

  async listen(address: { readonly host: string; readonly port: number }): Promise<void> {
    const { net, log } = this.parts;
    await net.listen(this.server, address);
    this.server.on('error', (err) => log.error({ err }, 'the iSCSI portal failed'));
  }

  close(): void {
    this.server.close();
    this.targets.stop();
    for (const connection of this.connections) connection.close();
  }

  private accept(connection: Connection): void {
    const { connections, logins } = this;
    const [oldest] = logins;
    if (logins.size >= loginsMax)
      oldest?.fail(new Failure('busy', 'too-many-connections', 'Too many iSCSI logins. Retry'));
    const deadline = this.parts.clock.after(loginMsMax, () =>
      connection.fail(protocolFailure('did not log in or out in time')),
    );
    const endLogin = () => {
      deadline.cancel();
      logins.delete(connection);
    };
    connections.add(connection);
    logins.add(connection);
    connection.ended.addEventListener('abort', () => {
      endLogin();
      connections.delete(connection);
    });
    void this.serve(connection, endLogin).catch((error: unknown) => connection.fail(error));
  }

  private async serve(connection: Connection, endLogin: () => void): Promise<void> {
    const admission = await new Login(connection, this.parts).run();
    const { source } = admission;
    if (source === undefined) {
      const targets = await this.parts.list();
      admission.confirm();
      return await serveDiscovery(connection, admission.limits, targets);
    }
    // Opening the volume may need a takeover, which must not count against the initiator.
    endLogin();
    await this.targets.admit(connection, { ...admission, source });
  }
}
