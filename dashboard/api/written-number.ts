/** Preserves the spelling of numbers in templates, so that `1.0` is not sent back as `1`. */

export class WrittenNumber {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

export const keepingNumbers = (
  _: string,
  value: unknown,
  { source = '' }: { readonly source?: string } = {},
): unknown =>
  typeof value === 'number' && /^-?\d+\.0$|^-?\d{16,}$/.test(source)
    ? new WrittenNumber(source)
    : value;
