/** The errors that all backup stores share. */
import { Failure } from '#common';

export const backupObjectMissing = (name: string): Failure =>
  new Failure(
    'missing',
    'backup-missing',
    `The backup object ${name} does not exist. Check the backup's name and location`,
    { facts: { name }, worded: true },
  );

export const backupObjectTooLarge = (name: string): Failure =>
  new Failure(
    'corrupt',
    'backup-too-large',
    `The object ${name} is too large to be part of a backup. Check the backup's name and location`,
    { facts: { name }, worded: true },
  );

export const badBackupName = (name: string): Failure =>
  new Failure(
    'invalid',
    'bad-backup',
    `The backup name ${name} leads out of its bucket or folder. Use a name without empty, "." or ".." segments`,
    { facts: { name }, worded: true },
  );
