/** SCSI status codes and sense data (SPC-3, section 4.5). */

export const status = { checkCondition: 0x02, reservationConflict: 0x18, taskSetFull: 0x28 };

/** The sense key, the additional sense code and its qualifier, one byte each. */
export const sense = {
  none: 0x000000,
  writeError: 0x030c00,
  readError: 0x031100,
  parameterLength: 0x051a00,
  invalidOpcode: 0x052000,
  outOfRange: 0x052100,
  invalidField: 0x052400,
  noUnit: 0x052500,
  invalidParameter: 0x052600,
  invalidRelease: 0x052604,
  savingUnsupported: 0x053900,
  tooManyRegistrations: 0x055504,
  powerOn: 0x062900,
  reset: 0x062903,
  reservationsPreempted: 0x062a03,
  reservationsReleased: 0x062a04,
  registrationsPreempted: 0x062a05,
  capacityChanged: 0x062a09,
  commandsCleared: 0x062f00,
  writeProtected: 0x072700,
  noSpace: 0x072707,
  dataPhaseError: 0x0b4b00,
  miscompare: 0x0e1d00,
} as const;

export type Sense = (typeof sense)[keyof typeof sense];

/** Ends a command with a status other than GOOD. */
export class ScsiError extends Error {
  readonly status: number;
  readonly senseData: Buffer | undefined;

  constructor(code: number, senseData?: Buffer) {
    super(`SCSI status ${code}`);
    this.status = code;
    this.senseData = senseData;
  }
}

export class CheckCondition extends ScsiError {
  constructor(cause: Sense, information?: number) {
    super(status.checkCondition, senseDataOf(cause, information));
  }
}

/** In the fixed format. */
export function senseDataOf(cause: Sense, information?: number): Buffer {
  const data = Buffer.alloc(18);
  data.set([information === undefined ? 0x70 : 0xf0, 0, cause >> 16]);
  data.writeUInt32BE(information ?? 0, 3);
  data[7] = data.length - 8;
  data.writeUInt16BE(cause & 0xffff, 12);
  return data;
}

export function refuseIf(isWrong: boolean, cause: Sense = sense.invalidField): void {
  if (isWrong) throw new CheckCondition(cause);
}
