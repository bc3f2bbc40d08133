/** Any code point but a surrogate. For its own unit `binary`, fast-check builds a table of all. */
import * as fc from 'fast-check';

const surrogates = { first: 0xd800, count: 0x800 };

export const codePoint = fc
  .nat(0x10ffff - surrogates.count)
  .map((at) => String.fromCodePoint(at < surrogates.first ? at : at + surrogates.count));
