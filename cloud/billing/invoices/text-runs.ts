/** Splits a line of text into runs of one font and direction, in visual order. */
import type { FontFace } from './fonts.ts';

export interface TextRun {
  readonly text: string;
  readonly face: FontFace;
}

const toTheLeft =
  /[\p{Script=Arabic}\p{Script=Hebrew}\p{Script=Syriac}\p{Script=Thaana}\p{Script=Nko}]/u;
const neutral = /^[\s\p{P}\p{M}]$/u;

export function textRunsOf(text: string, faces: readonly FontFace[]): readonly TextRun[] {
  const pieces: { text: string; face: FontFace; isLeftward: boolean }[] = [];
  const [usual] = faces;
  for (const sign of text) {
    const character = sign.codePointAt(0) ?? 0;
    const last = pieces.at(-1);
    // Spaces and punctuation continue the preceding run.
    const goesOn = neutral.test(sign) && last?.face.has(character) === true;
    const face = goesOn ? last.face : (faces.find((one) => one.has(character)) ?? usual);
    const isLeftward = goesOn ? last.isLeftward : toTheLeft.test(sign);
    if (face === undefined) continue;
    if (last !== undefined && last.face === face && last.isLeftward === isLeftward)
      last.text += sign;
    else pieces.push({ text: sign, face, isLeftward });
  }
  // Text that begins in Arabic or Hebrew has a right-to-left base direction.
  return pieces[0]?.isLeftward === true ? pieces.toReversed() : pieces;
}
