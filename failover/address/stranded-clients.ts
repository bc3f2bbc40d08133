/**
 * Resets the connections of a former holder of the virtual IP. A client that is only waiting for a
 * reply sends nothing, and would never learn of the failure.
 *   1. The holder lists its connections in heartbeats.
 *   2. The next holder sends each client "tickle ACKs", whose sequence numbers are wrong.
 *   3. The client answers with the right sequence number, and the new holder's kernel with a reset.
 */
import type { ClientConnection } from '#membership/members/member-interfaces';
import type { HeartbeatReports } from '#membership/members/mesh/heartbeat-reports';

/** The client's address, the holder's port and the client's port, as packets have them. */
const recordBytes = 8;
const tcpProtocol = 6;
/**
 * Linux's connection tracking marks a packet as invalid if its sequence or acknowledgement number
 * is ahead of the connection, and from 6.1 on passes a packet that is behind. Numbers wrap, so one
 * of these two numbers is always behind, and one of their four pairs passes a stateful firewall.
 */
const halves = [0, 2 ** 31];
const numberPairs = halves.flatMap((sequence) => halves.map((ack) => ({ sequence, ack })));

export class StrandedClients {
  /** Each member's last report of any connection. */
  private readonly reported = new Map<string, Uint8Array>();

  /**
   * The connections that this member had when it last stepped down, since it may be the next holder
   * too.
   */
  private dropped: Uint8Array | undefined;
  private readonly own: () => Iterable<ClientConnection>;

  constructor(reports: Pick<HeartbeatReports, 'add'>, own: () => Iterable<ClientConnection>) {
    this.own = own;
    reports.add<Uint8Array | undefined>('virtual-ip-clients', {
      write: () => this.ownRecords(),
      read: (member, report) => {
        // A holder that steps down reports no connections, but its resets may have come too late.
        if (report !== undefined) this.reported.set(member, Buffer.from(report));
      },
    });
  }

  /** Call this before this member drops its connections. */
  rememberOwn(): void {
    this.dropped = this.ownRecords() ?? this.dropped;
  }

  /** IPv4 packets from `address`. They do not disturb a connection that is alive. */
  tickleAcks(address: string): Buffer[] {
    const records = Buffer.concat([...this.reported.values(), this.dropped ?? Buffer.alloc(0)]);
    return Array.from({ length: Math.floor(records.length / recordBytes) }, (_, at) =>
      records.subarray(at * recordBytes, (at + 1) * recordBytes),
    ).flatMap((record) => numberPairs.map((numbers) => tickleAck(address, record, numbers)));
  }

  private ownRecords(): Buffer | undefined {
    const records = Array.from(this.own(), recordOf);
    return records.length === 0 ? undefined : Buffer.concat(records);
  }
}

const octetsOf = (address: string): number[] => address.split('.').map(Number);

function recordOf({ client, clientPort, port }: ClientConnection): Buffer {
  const record = Buffer.alloc(recordBytes);
  record.set(octetsOf(client));
  record.writeUInt16BE(port, 4);
  record.writeUInt16BE(clientPort, 6);
  return record;
}

/** The kernel fills in the checksum of the IP header. */
function tickleAck(address: string, record: Buffer, numbers: (typeof numberPairs)[number]): Buffer {
  const packet = Buffer.alloc(40);
  // Version and header length, total length, time to live, protocol.
  packet.set([0x45, 0, 0, packet.length, 0, 0, 0, 0, 64, tcpProtocol]);
  packet.set(octetsOf(address), 12);
  packet.set(record, 16);
  packet.writeUInt32BE(numbers.sequence, 24);
  packet.writeUInt32BE(numbers.ack, 28);
  // Data offset, the ACK flag, a window.
  packet.set([0x50, 0x10, 4, 0], 32);
  // RFC 9293, section 3.1: both addresses, the protocol, the segment's length, and the segment.
  let sum = tcpProtocol + 20;
  for (let at = 12; at < packet.length; at += 2) sum += packet.readUInt16BE(at);
  while (sum > 0xffff) sum = (sum & 0xffff) + (sum >>> 16);
  packet.writeUInt16BE(~sum & 0xffff, 36);
  return packet;
}
