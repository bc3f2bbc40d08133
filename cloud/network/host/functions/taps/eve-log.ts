/** Follows Suricata's alert log from its start. The controller drops duplicates. */

import { hash } from 'node:crypto';
import type { FileHandle } from 'node:fs/promises';
import type { Sandbox } from '../kind.ts';
import { type Detection, severities } from './shapes.ts';

export const eveFile = 'eve.json';

const readBytesMax = 256 * 1024;
const retainedBytesMax = 1024 * 1024;
const backlogBytesMax = 32 * 1024 * 1024;
/** A token bucket per signature keeps a flood out of the journal without hiding others. */
const burstMax = 30;
const refillMs = 10_000;

export class EveLog {
  private readonly sandbox: Pick<Sandbox, 'open'>;
  private readonly buckets = new Map<number, { fullAtMs: number; suppressed: number }>();
  private offset = 0;

  constructor(sandbox: Pick<Sandbox, 'open'>) {
    this.sandbox = sandbox;
  }

  async read(): Promise<Detection[]> {
    const file = await this.sandbox.open(eveFile);
    if (file === undefined) return [];
    return await this.readFrom(file).finally(() => file.close());
  }

  private async readFrom(file: FileHandle): Promise<Detection[]> {
    const { size } = await file.stat();
    if (size < this.offset) this.offset = 0;
    if ((size === this.offset && size > retainedBytesMax) || size > backlogBytesMax) {
      await file.truncate(0);
      this.offset = 0;
      return [];
    }
    const buffer = Buffer.alloc(Math.min(size - this.offset, readBytesMax));
    await file.read({ buffer, position: this.offset });
    const complete = buffer.subarray(0, buffer.lastIndexOf('\n') + 1);
    this.offset += complete.length;
    return complete
      .toString()
      .split('\n')
      .slice(0, -1)
      .flatMap((line) => this.admit(detectionOf(line)));
  }

  /** By the detection's own time, so that reading the log again selects the same ones. */
  private admit(detection: Detection): Detection[] {
    const { signature_id: id, atMs } = detection;
    const { fullAtMs, suppressed } = this.buckets.get(id) ?? { fullAtMs: 0, suppressed: 0 };
    if (fullAtMs - atMs > (burstMax - 1) * refillMs) {
      this.buckets.set(id, { fullAtMs, suppressed: suppressed + 1 });
      return [];
    }
    this.buckets.set(id, { fullAtMs: Math.max(fullAtMs, atMs) + refillMs, suppressed: 0 });
    return [{ ...detection, suppressed }];
  }
}

/** The controller checks the result's shape. */
function detectionOf(line: string): Detection {
  const { timestamp, alert, ether, proto, src_ip, src_port, dest_ip, dest_port } = JSON.parse(line);
  return {
    key: hash('sha256', line),
    atMs: Date.parse(timestamp),
    macs: [ether?.dest_mac ?? ether?.dest_macs?.[0], ether?.src_mac ?? ether?.src_macs?.[0]].filter(
      Boolean,
    ),
    signature_id: alert.signature_id,
    signature: alert.signature,
    severity: severities[alert.severity - 1] ?? 'low',
    protocol: String(proto).toLowerCase(),
    source_ip: src_ip,
    source_port: src_port || null,
    destination_ip: dest_ip,
    destination_port: dest_port || null,
    suppressed: 0,
  };
}
