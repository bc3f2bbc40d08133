/** The CRCs in WebAssembly, which need nothing from the system. */
import { crc32c as byInstruction } from '@node-rs/crc32';
import type { Crc32cCode, Crc64Code } from './crc-code.ts';
import { CrcEngine } from './crc-engine.ts';

/** Below this the processor's own instruction is quicker, although it takes one word at a time. */
const dividedBytesMin = 8_192;

let castagnoli: CrcEngine | undefined;
let nvme: CrcEngine | undefined;

export const portableCrcs: Crc32cCode & Crc64Code = {
  name: 'WebAssembly',
  crc32c(data, before) {
    if (data.length < dividedBytesMin) return byInstruction(data, before);
    castagnoli ??= new CrcEngine({ polynomial: 0x82f63b78n, distances: [266, 195, 178, 145, 123] });
    const { register } = castagnoli;
    register[0] = ~before;
    register[1] = 0;
    castagnoli.advance(data);
    return ~register[0] >>> 0;
  },
  crc64(data, sum) {
    nvme ??= new CrcEngine({
      polynomial: 0x9a6c9329ac4bc9b5n,
      distances: [876, 698, 667, 658, 523, 219, 189, 186, 139, 136],
    });
    const { register } = nvme;
    register[0] = ~(sum[0] ?? 0);
    register[1] = ~(sum[1] ?? 0);
    nvme.advance(data);
    sum[0] = ~register[0];
    sum[1] = ~register[1];
  },
};
