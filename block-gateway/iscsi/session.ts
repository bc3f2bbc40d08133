/** A normal session in its full feature phase. It has one connection, and no error recovery. */
import { type Clock, Gate } from '#common';
import { type Connection, commandWindow } from './connection.ts';
import { answerPing, confirmLogout, TextExchange } from './discovery.ts';
import { Liveness } from './liveness.ts';
import {
  field,
  flagsOf,
  lunOf,
  newHeader,
  opcode,
  opcodeOf,
  type Pdu,
  protocolFailure,
  reservedTag,
  taskTagOf,
  transferTagOf,
} from './pdu.ts';
import { type BlockDevice, type Command, lun, transferBytesMax } from './scsi/command.ts';
import { planCommand } from './scsi/commands.ts';
import { type Initiator, type LogicalUnit, unitTasksMax } from './scsi/logical-unit.ts';
import { CheckCondition, ScsiError, type Sense, sense, status } from './scsi/sense.ts';
import { Task, type TaskParts } from './task.ts';
import type { Limits } from './text-keys.ts';

export interface SessionParts {
  readonly connection: Connection;
  readonly limits: Limits;
  readonly nexus: string;
  readonly iqn: string;
  readonly device: BlockDevice;
  readonly unit: LogicalUnit;
  readonly clock: Clock;
}

/** RFC 7143, sections 11.5.1 and 11.6.1. */
const manage = { abort: 1, abortSet: 2, clearSet: 4, unitReset: 5, warmReset: 6, coldReset: 7 };
const managed = { complete: 0, noTask: 1, noUnit: 2, unsupported: 5 };
const unsupportedReason = 0x05;
/** Immediate and aborted commands are outside the window, and take memory too. */
const tasksMax = 4 * commandWindow;

export class Session implements Initiator {
  readonly nexus: string;
  readonly liveness: Liveness;
  /**
   * The unit attentions that the session has yet to report. Reservations are lost between sessions.
   */
  readonly attentions = new Set<Sense>([sense.powerOn]);
  hasLoggedOut = false;
  private readonly parts: SessionParts;
  private readonly taskParts: TaskParts;
  private readonly text: TextExchange;
  private readonly tasks = new Map<number, Task>();
  /** The work for each task and for each management request, until it has ended. */
  private readonly serving = new Set<Promise<void>>();
  /** The work in the volume, including the work of aborted tasks. */
  private readonly running = new Set<Promise<unknown>>();
  private readonly dataBytes = new Gate({
    name: 'iSCSI data',
    inFlightMax: 2 * transferBytesMax,
    waitingMax: tasksMax,
  });
  /** The last task with the attribute ORDERED, until it has ended. */
  private ordered: Promise<void> | undefined;

  constructor(parts: SessionParts) {
    const { connection, limits, clock, unit } = parts;
    this.parts = parts;
    this.nexus = parts.nexus;
    this.liveness = new Liveness(connection, clock, unit.changes.settled());
    this.text = new TextExchange(connection, limits);
    const onEnd = ({ tag }: Task) => {
      this.tasks.delete(tag);
      connection.outstanding = this.tasks.size;
    };
    this.taskParts = { connection, limits, onEnd };
    connection.ended.addEventListener('abort', () => void this.abortAll());
  }

  receive(pdu: Pdu): void {
    const code = opcodeOf(pdu);
    // Data may still arrive for a task that has ended.
    if (code === opcode.dataOut) this.tasks.get(taskTagOf(pdu))?.receive(pdu);
    else if (code === opcode.nopOut && taskTagOf(pdu) === reservedTag)
      this.liveness.noteAnswer(transferTagOf(pdu));
    else if (code > opcode.logout || code === opcode.login) this.reject(pdu);
    else if (!this.hasLoggedOut && this.parts.connection.admit(pdu)) this.accept(pdu, code);
  }

  private accept(pdu: Pdu, code: number): void {
    const { connection, limits, iqn } = this.parts;
    if (this.serving.size >= 2 * tasksMax) throw protocolFailure('sent too many requests');
    if (code === opcode.command) this.begin(pdu);
    else if (code === opcode.nopOut) answerPing(connection, pdu, limits);
    else if (code === opcode.text) this.text.answer(pdu, [iqn]);
    else this.track(code === opcode.logout ? this.logOut(pdu) : this.manage(pdu));
  }

  notify(attention: Sense): void {
    this.attentions.add(attention);
  }

  async clearTasks(cause: Sense): Promise<void> {
    const error = new CheckCondition(cause);
    for (const task of this.tasks.values()) task.refuse(error);
    await Promise.allSettled(this.running);
  }

  close(): void {
    this.parts.connection.close();
  }

  private begin(request: Pdu): void {
    const task = new Task(request, this.taskParts);
    if (this.tasks.has(task.tag)) throw protocolFailure('used a task tag twice');
    if (this.serving.size >= tasksMax || this.parts.unit.tasks >= unitTasksMax) {
      task.fail(new ScsiError(status.taskSetFull));
      return;
    }
    this.tasks.set(task.tag, task);
    this.parts.connection.outstanding = this.tasks.size;
    const predecessors = task.isOrdered ? Promise.all(this.serving) : this.ordered;
    const served = this.track(this.serve(task, predecessors));
    if (!task.isOrdered) return;
    this.ordered = served;
    void served.then(() => {
      if (this.ordered === served) this.ordered = undefined;
    });
  }

  /** After a failure of the gateway the initiator logs in again, and resends its commands. */
  private track(work: Promise<void>): Promise<void> {
    const tracked: Promise<void> = work.then(
      () => void this.serving.delete(tracked),
      (error: unknown) => this.parts.connection.fail(error),
    );
    this.serving.add(tracked);
    return tracked;
  }

  private async serve(task: Task, predecessors: Promise<unknown> | undefined): Promise<void> {
    const { device, unit } = this.parts;
    const { request, offeredBytes } = task;
    const entered: Gate[] = [];
    let bytes = 0;
    unit.tasks++;
    try {
      if (predecessors !== undefined) await predecessors;
      if (task.isEnded) return;
      const cdb = request.header.subarray(field.cdb);
      const context = { cdb, offeredBytes, device, unit, initiator: this };
      const command = planCommand(context, lunOf(request));
      bytes = (command.inBytes ?? 0) + (command.outBytes ?? 0);
      // The session's own limit keeps one slow initiator from taking all of the unit's limit.
      for (const gate of [this.dataBytes, unit.dataBytes]) {
        if (!gate.tryEnter(bytes)) await gate.enter(bytes);
        entered.push(gate);
      }
      await this.execute(task, command);
    } catch (error) {
      if (!(error instanceof ScsiError)) throw error;
      task.fail(error);
    } finally {
      for (const gate of entered) gate.leave(bytes);
      unit.tasks--;
    }
  }

  private async execute(task: Task, { outBytes = 0, access, run }: Command): Promise<void> {
    const { liveness } = this;
    const bytes = Math.min(outBytes, task.offeredBytes);
    if (!task.has(bytes)) await task.solicit(bytes);
    while (liveness.hindrance !== undefined) await liveness.hindrance;
    // Invariant: a command starts in the step that finds its session alive and its access allowed.
    if (task.isEnded) return;
    this.parts.unit.reservations.check(this.nexus, access);
    const running = Promise.resolve(run(task.takeData(bytes)));
    task.running = running;
    this.running.add(running);
    const data = await running.finally(() => this.running.delete(running));
    if (data === undefined) task.succeed(outBytes);
    else await task.succeedWith(data);
  }

  /** Resolves when none of the session's commands can change the volume any more. */
  private async abortAll(): Promise<void> {
    for (const task of this.tasks.values()) task.end();
    await Promise.allSettled(this.running);
  }

  private async manage(request: Pdu): Promise<void> {
    const { connection, unit } = this.parts;
    const type = flagsOf(request) & 0x7f;
    const header = newHeader(opcode.taskManagementResponse, taskTagOf(request));
    header[2] = await this.outcomeOf(type, request);
    connection.respond(header);
    if (type === manage.coldReset) for (const one of unit.initiators) one.close();
  }

  private async outcomeOf(type: number, request: Pdu): Promise<number> {
    if (!Object.values(manage).includes(type)) return managed.unsupported;
    if (type <= manage.unitReset && lunOf(request) !== lun) return managed.noUnit;
    if (type === manage.abort) {
      const task = this.tasks.get(request.header.readUInt32BE(20));
      task?.end();
      await Promise.allSettled([task?.running]);
      return task === undefined ? managed.noTask : managed.complete;
    }
    const { unit } = this.parts;
    const own = this.abortAll();
    if (type === manage.clearSet) await unit.clearTasks(sense.commandsCleared);
    else if (type !== manage.abortSet) await unit.reset();
    await own;
    return managed.complete;
  }

  private async logOut(request: Pdu): Promise<void> {
    this.hasLoggedOut = true;
    await this.abortAll();
    confirmLogout(this.parts.connection, request);
  }

  private reject({ header: rejected }: Pdu): void {
    const header = newHeader(opcode.reject, reservedTag);
    header[2] = unsupportedReason;
    this.parts.connection.respond(header, [rejected]);
  }
}
