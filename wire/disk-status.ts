/** The health of a device's disk, and the details by which an operator can locate it. */

/**
 * - `slow`: much higher latency than the machine's other disks.
 * - `hung`: calls are waiting and none completes.
 * - `failing`: calls end in I/O errors.
 */
export type DiskHealth = 'healthy' | 'slow' | 'hung' | 'failing';

export interface SmartStatus {
  readonly passed: boolean;
  readonly checkedUs: number;
  readonly temperatureCelsius?: number;
  readonly powerOnHours?: number;
  /** ATA attribute 5, or the grown defect list of SCSI. */
  readonly reallocatedSectors?: number;
  /** ATA attribute 197. */
  readonly pendingSectors?: number;
  /** Uncorrectable errors of ATA and SCSI, or media errors of NVMe. */
  readonly mediaErrors?: number;
  /** The consumed share of a flash drive's rated endurance. It may exceed 100. */
  readonly usedPercent?: number;
}

/** A whole disk at the bottom of the block device stack. */
export interface Drive {
  readonly path: string;
  readonly model?: string;
  readonly serial?: string;
  readonly rotational?: boolean;
  /** Absent without `smartctl`, without permission to use it, and before the first check. */
  readonly smart?: SmartStatus;
}

/** Devices on one file system report the same disk. Counts begin at the start of the process. */
export interface DiskStatus {
  readonly health: DiskHealth;
  /** When `health` last changed, or the process started. */
  readonly sinceUs: number;
  /** Requests fail immediately, and `state` is `failed`. Never set if quorums need the disk. */
  readonly isSetAside: boolean;
  /** The mean duration of recent disk calls, or the age of a hung disk's oldest call. */
  readonly latencyUs: number;
  readonly ioErrors: number;
  readonly timeouts: number;
  readonly mountPoint?: string;
  readonly fileSystem?: string;
  /** The mounted block device, for example `/dev/sdb1` or `/dev/mapper/data-d1`. */
  readonly blockDevice?: string;
  /** Several for LVM or RAID, and none for a file system without a block device. */
  readonly drives: readonly Drive[];
}

/** The extra time that a hard disk gets beyond a limit, to spin up or to empty its cache. */
export const spinUpMs = 13_000;

/** Virtual drives report that they rotate, whatever is behind them. */
const virtualDrive = /^\/dev\/x?vd|qemu|vbox|virtual|persistentdisk|blockvolume/i;

export function isHardDisk(disk: Pick<DiskStatus, 'drives'> | undefined): boolean {
  const rotates = ({ rotational, path, model }: Drive) =>
    rotational && !virtualDrive.test(`${path} ${model}`);
  return disk?.drives.some(rotates) === true;
}
