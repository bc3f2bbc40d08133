/** The disk below a device: its health, and what an operator needs to find it in the machine. */

/**
 * `slow`: it answers, but much later than the other disks of its machine. `hung`: calls are waiting
 * and none completes. `failing`: calls end in I/O errors.
 */
export type DiskHealth = 'healthy' | 'slow' | 'hung' | 'failing';

/** What `smartctl` last reported. */
export interface SmartStatus {
  /** The drive's overall self-assessment. */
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
  /** Of the rated endurance of flash. It may exceed 100. */
  readonly usedPercent?: number;
}

/** A whole disk at the bottom of the block device stack. */
export interface Drive {
  /** For example `/dev/sdb` or `/dev/nvme0n1`. */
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
  /**
   * Requests fail at once, and the device's `state` is `failed`. An unhealthy disk stays in service
   * when quorums need it.
   */
  readonly isSetAside: boolean;
  /** Mean duration of recent disk calls; of a hung disk, how long it has completed none. */
  readonly latencyUs: number;
  /** Calls that ended in an I/O error. */
  readonly ioErrors: number;
  /** How often the disk was found hung. */
  readonly timeouts: number;
  readonly mountPoint?: string;
  /** For example `xfs`. */
  readonly fileSystem?: string;
  /** What is mounted, for example `/dev/sdb1` or `/dev/mapper/data-d1`. */
  readonly blockDevice?: string;
  /** Several below LVM or RAID; none below a file system without a block device. */
  readonly drives: readonly Drive[];
}
