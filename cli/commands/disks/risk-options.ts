/** The options with which an operator accepts what a check of disks or failure domains refuses. */
import { Option } from 'commander';

export const forceOption = (): Option =>
  new Option('--force', 'even if the data would no longer survive a loss that it survives now');

export const allowSharedOption = (): Option =>
  new Option('--allow-shared', 'even if a folder is on the system disk, or on that of a device');
