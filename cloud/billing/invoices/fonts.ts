/** Fonts for invoices: the bundled DejaVu, and system fonts for scripts that it does not cover. */
import { fileURLToPath } from 'node:url';
import { openSync } from 'fontkit';
import { runTool } from '#common/system/tools';

export interface FontFace {
  readonly name: string;
  readonly file: string;
  /** The font's name within a collection file. */
  readonly within: string | undefined;
  has(character: number): boolean;
}

const lookupTimeoutMs = 5_000;
const othersMax = 8;
/** Each lookup runs a program, which would otherwise happen for every unsupported character. */
const lookupsMax = 16;

const known = new Map<string, FontFace>();

export const regularFont = () =>
  faceOf('plain', fileURLToPath(import.meta.resolve('dejavu-fonts-ttf/ttf/DejaVuSans.ttf')));
export const boldFont = () =>
  faceOf('bold', fileURLToPath(import.meta.resolve('dejavu-fonts-ttf/ttf/DejaVuSans-Bold.ttf')));

function faceOf(name: string, file: string, within?: string): FontFace {
  const cached = known.get(name);
  if (cached !== undefined) return cached;
  const opened = openSync(file, within);
  const font = opened !== null && 'fonts' in opened ? opened.fonts[0] : opened;
  const face = {
    name,
    file,
    within,
    has: (character: number) => font?.hasGlyphForCodePoint(character) === true,
  };
  known.set(name, face);
  return face;
}

/** System fonts for characters that DejaVu does not have. Others print as empty boxes. */
export async function fallbackFontsFor(text: string): Promise<readonly FontFace[]> {
  const others: FontFace[] = [];
  const characters = new Set(Array.from(text, (symbol) => symbol.codePointAt(0) ?? 0));
  let lookups = 0;
  for (const character of characters) {
    if (others.length === othersMax || lookups === lookupsMax) break;
    if (character < 0x20 || [regularFont(), ...others].some((face) => face.has(character)))
      continue;
    lookups++;
    const face = await systemFace(character);
    if (face?.has(character) === true) others.push(face);
  }
  return others;
}

async function systemFace(character: number): Promise<FontFace | undefined> {
  const pattern = `:charset=${character.toString(16)}`;
  try {
    const stdout = await runTool(['fc-match', '--format', '%{file}\n%{postscriptname}', pattern], {
      timeoutMs: lookupTimeoutMs,
      inheritsEnvironment: true,
    });
    const [file = '', within = ''] = stdout.split('\n');
    if (!/\.(ttf|otf|ttc)$/i.test(file)) return undefined;
    return faceOf(`${file} ${within}`, file, /ttc$/i.test(file) ? within : undefined);
  } catch {
    // Without fontconfig or a readable font, the invoice is rendered without the fallback.
    return undefined;
  }
}
