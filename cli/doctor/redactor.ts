/** Redacts secrets in text: this data folder's by value, and others by their place. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import type { DataFolder } from '#membership/folder/data-folder';

const mark = '[secret]';
/** Shorter values would match ordinary words: `admin` is a user name and may be a password. */
const lengthMin = 6;

const secretName = /pass(word|phrase)?|secret|token|credential|private|access_?key|sealing/i;
const named = [
  // "password": "…" and password: …
  /((?:"|\b)[\w-]*(?:pass(?:word|phrase|wd)?|secret|token|credential|access_?key)[\w-]*"?\s*[:=]\s*)("(?:[^"\\]|\\.)*"|'[^']*'|[^\s,}]+)/gi,
  // http://user:password@host
  /(\w:\/\/[^\s/:@]*:)([^\s/@]+)(?=@)/g,
  // A webhook has its secret anywhere after the host.
  /(\w:\/\/[^\s"\\/?#]+[/?#])([^\s"\\]+)/g,
  // nats://token@host
  /(\w:\/\/)([^\s"\\/:@]+)(?=@)/g,
  /(\b(?:Bearer|Basic|AWS4-HMAC-SHA256)\s+)(\S+)/gi,
  /(-----BEGIN [A-Z ]*PRIVATE KEY-----)([\s\S]*?)(?=-----END)/g,
];

export function redactorOf(folder: DataFolder): (text: string) => string {
  const values = [...new Set(secretsIn(folder.path('secrets')))]
    .filter((value) => value.length >= lengthMin)
    // Longest first, because one secret may contain another.
    .toSorted((one, other) => other.length - one.length);
  return (text) => {
    const known = values.reduce((left, value) => left.replaceAll(value, mark), text);
    return named.reduce((left, pattern) => left.replace(pattern, `$1${mark}`), known);
  };
}

function secretsIn(path: string): string[] {
  if (!fs.existsSync(path)) return [];
  return fs.readdirSync(path, { recursive: true, encoding: 'utf8' }).flatMap((name) => {
    const file = join(path, name);
    return fs.statSync(file).isFile() && !name.endsWith('.pem')
      ? formsOf(fs.readFileSync(file))
      : [];
  });
}

/** The content as text and in the usual byte encodings. */
function formsOf(content: Buffer): string[] {
  const text = content.toString('utf8').trim();
  const forms = [text, content.toString('hex'), content.toString('base64')];
  try {
    const parsed: unknown = JSON.parse(text);
    if (typeof parsed === 'object' && parsed !== null)
      for (const [name, value] of Object.entries(parsed))
        if (typeof value === 'string' && (secretName.test(name) || /key/i.test(name)))
          forms.push(value);
  } catch (error) {
    // Most secret files are not JSON.
    if (!(error instanceof SyntaxError)) throw error;
    forms.push(...text.split('\n').filter((line) => line.length > 20));
  }
  return forms;
}
