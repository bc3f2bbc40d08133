/** Fonts for texts in any script: DejaVu comes along, and has Latin, Greek, Cyrillic, Arabic, Hebrew and more; others are those of the machine. */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { type Font, type FontCollection, openSync } from 'fontkit';

export interface Face {
  readonly name: string;
  readonly file: string;
  /** Which font of a file that has several. */
  readonly within: string | undefined;
  has(character: number): boolean;
}

const run = promisify(execFile);
const lookTimeoutMs = 5_000;
/** So many scripts one invoice may have beside those of DejaVu. */
const othersMax = 8;
/** Each look starts a program; a machine without the fonts for a text would be asked for every sign of it. */
const looksMax = 16;

const known = new Map<string, Face>();

export const plain = () =>
  faceOf('plain', fileURLToPath(import.meta.resolve('dejavu-fonts-ttf/ttf/DejaVuSans.ttf')));
export const bold = () =>
  faceOf('bold', fileURLToPath(import.meta.resolve('dejavu-fonts-ttf/ttf/DejaVuSans-Bold.ttf')));

function faceOf(name: string, file: string, within?: string): Face {
  const found = known.get(name);
  if (found !== undefined) return found;
  const opened: Font | FontCollection = openSync(file, within);
  const font = 'fonts' in opened ? opened.fonts[0] : opened;
  const face = {
    name,
    file,
    within,
    has: (character: number) => font?.hasGlyphForCodePoint(character) === true,
  };
  known.set(name, face);
  return face;
}

/** Those that the machine has for what DejaVu lacks; where it has none, signs stay empty boxes. */
export async function othersFor(text: string): Promise<readonly Face[]> {
  const others: Face[] = [];
  const lacking = new Set(Array.from(text, (sign) => sign.codePointAt(0) ?? 0));
  let looks = 0;
  for (const character of lacking) {
    if (others.length === othersMax || looks === looksMax) break;
    if (character < 0x20 || [plain(), ...others].some((face) => face.has(character))) continue;
    looks++;
    const face = await systemFace(character);
    if (face?.has(character) === true) others.push(face);
  }
  return others;
}

async function systemFace(character: number): Promise<Face | undefined> {
  const pattern = `:charset=${character.toString(16)}`;
  try {
    const { stdout } = await run('fc-match', ['--format', '%{file}\n%{postscriptname}', pattern], {
      timeout: lookTimeoutMs,
    });
    const [file = '', within = ''] = stdout.split('\n');
    if (!/\.(ttf|otf|ttc)$/i.test(file)) return undefined;
    return faceOf(`${file} ${within}`, file, /ttc$/i.test(file) ? within : undefined);
  } catch {
    // No fontconfig, or a font that cannot be read: the invoice is drawn without it.
    return undefined;
  }
}
