/** A client of strongSwan's VICI protocol. Values are length-prefixed and need no escaping. */
import type { Duplex } from 'node:stream';
import { Failure } from '#common';

export interface Section {
  [name: string]: string | readonly string[] | Section;
}

const packets = { request: 0, response: 1, register: 3, confirm: 5, event: 7 } as const;
const elements = { section: 1, sectionEnd: 2, value: 3, list: 4, item: 5, listEnd: 6 } as const;
const replyBytesMax = 4 * 1024 * 1024;

function prefixed(width: number, content: string | Buffer): Buffer {
  const bytes = Buffer.concat([Buffer.alloc(width), Buffer.from(content)]);
  bytes.writeUIntBE(bytes.length - width, 0, width);
  return bytes;
}

const named = (type: number, name: string): Buffer[] => [Buffer.of(type), prefixed(1, name)];

const isSection = (value: Section[string] | undefined): value is Section =>
  typeof value === 'object' && !Array.isArray(value);

export const sectionsOf = (value: Section[string] | undefined): Section[] =>
  isSection(value) ? Object.values(value).filter(isSection) : [];

export const listOf = (value: Section[string] | undefined): readonly string[] =>
  Array.isArray(value) ? value : [];

export function encode(section: Section): Buffer {
  const parts = Object.entries(section).flatMap(([name, value]) => {
    if (typeof value === 'string') return [...named(elements.value, name), prefixed(2, value)];
    if (isSection(value))
      return [...named(elements.section, name), encode(value), Buffer.of(elements.sectionEnd)];
    const items = value.flatMap((item) => [Buffer.of(elements.item), prefixed(2, item)]);
    return [...named(elements.list, name), ...items, Buffer.of(elements.listEnd)];
  });
  return Buffer.concat(parts);
}

export function decode(bytes: Buffer): Section {
  let at = 0;
  const text = (width: number): string => {
    const start = at + width;
    at = start + bytes.readUIntBE(at, width);
    return bytes.toString('utf8', start, at);
  };
  const list = (): string[] => {
    const items: string[] = [];
    while (bytes[at++] === elements.item) items.push(text(2));
    return items;
  };
  const section = (): Section => {
    const entries: [string, Section[string]][] = [];
    while (at < bytes.length) {
      const type = bytes[at++];
      if (type === elements.sectionEnd) break;
      const name = text(1);
      if (type === elements.section) entries.push([name, section()]);
      else entries.push([name, type === elements.list ? list() : text(2)]);
    }
    return Object.fromEntries(entries);
  };
  return section();
}

export interface Command {
  readonly name: string;
  readonly message?: Section;
  /** The events that the command streams. */
  readonly event?: string;
  readonly onEvent?: (event: Section) => void;
}

export async function command(
  socket: Duplex,
  { name, message = {}, event, onEvent }: Command,
): Promise<Section> {
  const send = (...parts: Buffer[]): boolean => socket.write(prefixed(4, Buffer.concat(parts)));
  const request = (): boolean => send(...named(packets.request, name), encode(message));
  if (event === undefined) request();
  else send(...named(packets.register, event));
  let [pending, total] = [Buffer.alloc(0), 0];
  for await (const chunk of socket) {
    pending = Buffer.concat([pending, chunk]);
    total += chunk.length;
    if (total > replyBytesMax) break;
    while (pending.length >= 4 && pending.length >= 4 + pending.readUInt32BE()) {
      const packet = pending.subarray(4, 4 + pending.readUInt32BE());
      pending = pending.subarray(4 + packet.length);
      if (packet[0] === packets.response) return decode(packet.subarray(1));
      if (packet[0] === packets.confirm) request();
      if (packet[0] === packets.event) onEvent?.(decode(packet.subarray(2 + packet.readUInt8(1))));
    }
  }
  throw new Failure('unreachable', 'charon-silent', `strongSwan did not answer ${name}`);
}
