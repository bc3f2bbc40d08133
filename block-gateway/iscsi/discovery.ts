/** SendTargets (RFC 7143, appendix C), and the discovery sessions that exist only for it. */
import type { Connection } from './connection.ts';
import { portalGroupTag } from './login.ts';
import {
  field,
  finalFlag,
  newHeader,
  opcode,
  opcodeOf,
  type Pdu,
  protocolFailure,
  reservedTag,
  taskTagOf,
  transferTagOf,
} from './pdu.ts';
import { type Limits, parseKeys, renderKeys } from './text-keys.ts';

const continueFlag = 0x40;

/** Answers text requests. A long answer is sent in parts, each on request. */
export class TextExchange {
  private readonly connection: Connection;
  private readonly limits: Limits;
  private rest: Buffer = Buffer.alloc(0);

  constructor(connection: Connection, limits: Limits) {
    this.connection = connection;
    this.limits = limits;
  }

  answer(request: Pdu, targets: readonly string[]): void {
    if (transferTagOf(request) === reservedTag) this.rest = this.textFor(request, targets);
    const part = this.rest.subarray(0, this.limits.segmentBytes);
    this.rest = this.rest.subarray(part.length);
    const isLast = this.rest.length === 0;
    const flags = isLast ? finalFlag : continueFlag;
    const header = newHeader(opcode.textResponse, taskTagOf(request), flags);
    header.writeUInt32BE(isLast ? reservedTag : 1, field.transferTag);
    this.connection.respond(header, [part]);
  }

  /** A target's address is the address that the initiator connected to. */
  private textFor(request: Pdu, targets: readonly string[]): Buffer {
    const address = ['TargetAddress', `${this.connection.portal},${portalGroupTag}`] as const;
    const pairs = [...parseKeys(request.data)].flatMap(
      ([key, value]): (readonly [string, string])[] =>
        key === 'SendTargets'
          ? targets
              .filter((iqn) => ['All', '', iqn].includes(value))
              .flatMap((iqn) => [['TargetName', iqn] as const, address])
          : [[key, 'NotUnderstood'] as const],
    );
    return renderKeys(pairs);
  }
}

/** Returns after the logout. */
export async function serveDiscovery(
  connection: Connection,
  limits: Limits,
  targets: readonly string[],
): Promise<void> {
  const exchange = new TextExchange(connection, limits);
  for (;;) {
    const request = await connection.next();
    if (!connection.admit(request)) continue;
    const code = opcodeOf(request);
    if (code === opcode.text) exchange.answer(request, targets);
    else if (code === opcode.nopOut) answerPing(connection, request, limits);
    else if (code === opcode.logout) return confirmLogout(connection, request);
    else throw protocolFailure('sent a command in a discovery session');
  }
}

export function answerPing(connection: Connection, request: Pdu, limits: Limits): void {
  if (taskTagOf(request) === reservedTag) return;
  const header = newHeader(opcode.nopIn, taskTagOf(request));
  header.writeUInt32BE(reservedTag, field.transferTag);
  connection.respond(header, [Buffer.concat(request.data).subarray(0, limits.segmentBytes)]);
}

export function confirmLogout(connection: Connection, request: Pdu): void {
  connection.respond(newHeader(opcode.logoutResponse, taskTagOf(request)));
  connection.close();
}
