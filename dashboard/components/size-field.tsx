/** The field for every size. It takes a number with a unit, and blocks a form that has no size. */

import { w } from '../i18n/index.ts';
import { bytesPer, parseSize, type SizeUnit, sizeText } from '../sizes.ts';
import { Field, type Labelled } from './fields.tsx';

interface SizeFieldProps extends Labelled {
  /** The unit of a number alone. */
  readonly unit?: SizeUnit;
  /** The API counts in this unit. */
  readonly step?: SizeUnit;
  /** In steps. */
  readonly min?: number;
  readonly focus?: boolean;
}

export function SizeField({ unit = 'GiB', step = 'B', min = 0, ...field }: SizeFieldProps) {
  const problemOf = (text: string) => {
    const bytes = parseSize(text, unit);
    if (bytes === undefined) return w.sizes.invalid;
    if (bytes < min * bytesPer(step)) return w.sizes.atLeast(sizeText(min * bytesPer(step)));
    return bytes % bytesPer(step) === 0 ? undefined : w.sizes.whole(step);
  };
  const { value, set } = field;
  return (
    <Field
      {...field}
      isCode
      problem={value === '' ? undefined : problemOf(value)}
      leave={() => /^[\d.,]+$/.test(value) && set(`${value} ${unit}`)}
    />
  );
}
