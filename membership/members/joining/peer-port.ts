/** The admin port of a machine that waits for its peers, and the request for a statement. */
import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import {
  type Clock,
  createHttpServer,
  Failure,
  isThisMachine,
  type Net,
  systemCodeOf,
  tryParseJson,
} from '#common';
import { type PeerMeeting, type Peers, statementOf } from './peers.ts';

interface PortAddress {
  readonly host: string;
  readonly port: number;
}

const askMsMax = 5_000;
const statementBytesMax = 1024;

/** Uses a new connection, so that the name is resolved again. */
export async function askPeer(
  { net, clock }: { readonly net: Net; readonly clock: Clock },
  address: PortAddress,
  nonce: string,
): Promise<unknown> {
  const request = get({
    ...address,
    path: `/peer/${nonce}`,
    createConnection: () => net.connect(address),
  });
  const refusal = (why: string) => new Failure('unreachable', 'member-unreachable', why);
  const limit = clock.after(askMsMax, () => request.destroy(refusal('no answer')));
  try {
    const response = await new Promise<IncomingMessage>((resolve, reject) =>
      request.once('response', resolve).on('error', reject),
    );
    if (response.statusCode !== 200)
      throw refusal(`it answers with status ${response.statusCode}; check its cloud.peers`);
    let text = '';
    for await (const chunk of response) {
      text += chunk;
      if (text.length > statementBytesMax) throw refusal('its answer is too long');
    }
    return tryParseJson(text);
  } catch (error) {
    const code = systemCodeOf(error);
    throw code === undefined ? error : refusal(code);
  } finally {
    limit.cancel();
    request.destroy();
  }
}

/** Passes the liveness check, and fails every other check. Only this machine is told the cause. */
export async function listenWhileWaiting(
  net: Net,
  address: PortAddress,
  { peers, meeting }: { readonly peers: Peers; readonly meeting: PeerMeeting },
): Promise<() => Promise<void>> {
  const server = createHttpServer({}, ({ url = '', socket }, response) => {
    const [, nonce] = /^\/peer\/(\w+)$/.exec(url) ?? [];
    const isLiveness = url === '/health/live';
    response.writeHead(nonce !== undefined || isLiveness ? 200 : 503, {
      'content-type': 'application/json',
    });
    const isLocal = isThisMachine(socket.remoteAddress, socket);
    const reason = isLocal ? meeting.step : 'waiting for the peers; its log has the cause';
    const waiting = isLiveness ? { live: true } : { serving: false, reason };
    response.end(JSON.stringify(nonce ? statementOf(peers, nonce, meeting.state) : waiting));
  });
  await net.listen(server, address);
  return async () => {
    const closed = once(server.close(), 'close');
    server.closeAllConnections();
    await closed;
  };
}
