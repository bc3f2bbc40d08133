/** Encodes and loads WebAssembly at run time, so the repository needs no binaries. */
import { strict as assert } from 'node:assert';
import { Buffer } from 'node:buffer';

export interface WasmMemory {
  readonly buffer: ArrayBuffer;
  grow(pages: number): number;
}

/** Only the parts that are used here, because the project has no DOM types. */
declare const WebAssembly: {
  readonly Memory: new (size: { readonly initial: number }) => WasmMemory;
  validate(bytes: Uint8Array<ArrayBuffer>): boolean;
  readonly Module: new (bytes: Uint8Array<ArrayBuffer>) => object;
  readonly Instance: new (
    module: object,
    imports: { readonly env: { readonly memory: WasmMemory } },
  ) => { readonly exports: Readonly<Record<string, unknown>> };
};

export const wasmPageBytes = 65_536;

export function wasmMemory(bytes: number): WasmMemory {
  return new WebAssembly.Memory({ initial: Math.ceil(bytes / wasmPageBytes) });
}

/** False for a module with SIMD on a processor without SSE4.1, such as QEMU's default. */
export const canLoadWasm = (bytes: Uint8Array<ArrayBuffer>): boolean => WebAssembly.validate(bytes);

export type WasmFunction = (...values: number[]) => void;

export function loadWasm(
  bytes: Uint8Array<ArrayBuffer>,
  memory: WasmMemory,
): (name: string) => WasmFunction {
  const { exports } = new WebAssembly.Instance(new WebAssembly.Module(bytes), { env: { memory } });
  return (name) => {
    const exported = exports[name];
    assert(typeof exported === 'function', `the module exports ${name}`);
    return exported as WasmFunction;
  };
}

export interface EncodedFunction {
  readonly name: string;
  readonly parameters: number;
  /** The function's code, with its locals, and the last `end`. */
  readonly body: readonly number[];
}

/** Encodes a module of these functions, with imported memory. */
export function wasmModule(functions: readonly EncodedFunction[]): Uint8Array<ArrayBuffer> {
  const signature = ({ parameters }: EncodedFunction) => [
    ...[0x60, ...unsigned(parameters)],
    ...new Array<number>(parameters).fill(wasmType.i32),
    0,
  ];
  const memory = [...name('env'), ...name('memory'), 0x02, 0x00, 0x01];
  return Uint8Array.from([
    ...[0x00, 0x61, 0x73, 0x6d, 0x01, 0x00, 0x00, 0x00],
    ...section(1, wasmList(functions.map(signature))),
    ...section(2, wasmList([memory])),
    ...section(3, wasmList(functions.map((_, at) => unsigned(at)))),
    ...section(7, wasmList(functions.map((one, at) => [...name(one.name), 0x00, ...unsigned(at)]))),
    ...section(10, wasmList(functions.map(({ body }) => sized(body)))),
  ]);
}

export const wasmType = { i32: 0x7f, i64: 0x7e, v128: 0x7b };

export const wasmOp = {
  loop: [0x03, 0x40],
  end: [0x0b],
  branchIf: (depth: number) => [0x0d, depth],
  get: (local: number) => [0x20, ...unsigned(local)],
  set: (local: number) => [0x21, ...unsigned(local)],
  tee: (local: number) => [0x22, ...unsigned(local)],
  i32: (value: number) => [0x41, ...signed(value)],
  add: [0x6a],
  lessUnsigned: [0x49],
  load: (offset: number) => wasmVector(0x00, 4, ...unsigned(offset)),
  store: (offset: number) => wasmVector(0x0b, 4, ...unsigned(offset)),
  load64: (offset: number) => [0x29, 3, ...unsigned(offset)],
  store64: (offset: number) => [0x37, 3, ...unsigned(offset)],
};

/** A 128-bit SIMD instruction. */
export function wasmVector(code: number, ...rest: readonly number[]): number[] {
  return [0xfd, ...unsigned(code), ...rest];
}

export function wasmList(items: readonly (readonly number[])[]): number[] {
  return [...unsigned(items.length), ...joined(items)];
}

const noBytes: readonly number[] = [];

/** Concatenates. A module has thousands of parts, and `flat` is slow. */
function joined(parts: readonly (readonly number[])[]): number[] {
  return noBytes.concat(...parts);
}

/** LEB128. */
function unsigned(value: number): number[] {
  return value < 128 ? [value] : [(value & 127) | 128, ...unsigned(value >>> 7)];
}

function signed(value: number): number[] {
  return value >= -64 && value < 64 ? [value & 127] : [(value & 127) | 128, ...signed(value >> 7)];
}

function sized(content: readonly number[]): number[] {
  return [...unsigned(content.length), ...content];
}

function section(id: number, content: readonly number[]): number[] {
  return [id, ...sized(content)];
}

function name(text: string): number[] {
  return sized([...Buffer.from(text)]);
}
