/** Wraps a device for the replicator: adds a deadline to every call, and counts the traffic. */
import { type Clock, Failure, isFailure } from '#common';
import {
  type DeviceScanReply,
  type DeviceScanRequest,
  type DeviceService,
  type DeviceStatus,
  isHardDisk,
} from '#wire';

export interface DeviceClientParts {
  readonly device: number;
  readonly service: DeviceService;
  readonly clock: Clock;
  readonly timeoutMs: number;
}

const distantMs = 10;

export class DeviceClient {
  readonly device: number;
  calls = 0;
  /** The bytes of the copies that this machine has made. */
  readBytes = 0;
  writtenBytes = 0;
  private readonly parts: DeviceClientParts;
  private rotates: boolean | undefined;

  constructor(parts: DeviceClientParts) {
    this.device = parts.device;
    this.parts = parts;
  }

  usesService(service: DeviceService): boolean {
    return this.parts.service === service;
  }

  get isRemote(): boolean {
    return this.parts.service.contact !== undefined;
  }

  /** The device's node misses heartbeats, so passes skip the device. */
  get isSilent(): boolean {
    return this.parts.service.contact?.isResponsive === false;
  }

  /** Whether network latency dominates calls to the device. */
  get isDistant(): boolean {
    return (this.parts.service.contact?.roundTripMs ?? 0) > distantMs;
  }

  /** 0 on this machine, 1 in this region, 2 in another region. */
  get remoteness(): number {
    return Number(this.isRemote) + Number(this.isDistant);
  }

  /** Incremented whenever the device's node reconnects. */
  get returns(): number {
    return this.parts.service.connections ?? 0;
  }

  nowMs(): number {
    return this.parts.clock.monotonicMs();
  }

  call<T>(run: (service: DeviceService) => Promise<T>): Promise<T> {
    const { clock, service, timeoutMs } = this.parts;
    this.calls += 1;
    return new Promise((resolve, reject) => {
      const timer = clock.after(timeoutMs, () => reject(late(this.device, timeoutMs)));
      const settle = <V>(then: (value: V) => void) => {
        return (value: V) => {
          timer.cancel();
          then(value);
        };
      };
      started(run, service).then(settle(resolve), settle(reject));
    });
  }

  /** Undefined if the device does not respond. */
  async findStatus(): Promise<DeviceStatus | undefined> {
    try {
      return this.isSilent ? undefined : await this.call((service) => service.status());
    } catch (error) {
      if (!isFailure(error)) throw error;
      return undefined;
    }
  }

  /** Asks the device until it has described its disk. */
  async isHardDisk(): Promise<boolean> {
    this.rotates ??= await this.findStatus().then(
      (status) => status?.disk && isHardDisk(status.disk),
    );
    return this.rotates === true;
  }

  survey(request: DeviceScanRequest): Promise<DeviceScanReply> {
    return this.call((service) => service.survey(request));
  }
}

export function nearFirst(peers: readonly DeviceClient[]): DeviceClient[] {
  return peers.toSorted((one, other) => one.remoteness - other.remoteness);
}

async function started<T>(
  run: (service: DeviceService) => Promise<T>,
  service: DeviceService,
): Promise<T> {
  return run(service);
}

function late(device: number, timeoutMs: number): Failure {
  const message = 'A device request timed out. Check the devices with `pileus status`';
  return new Failure('unreachable', 'deadline-passed', message, { facts: { device, timeoutMs } });
}
