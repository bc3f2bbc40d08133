/** Validates new price books. Stored ones skip these checks, so that invoices do not change. */
import { isScalar, parseDocument, visit } from 'yaml';
import { isoDate, withLineFeeds } from '#common';
import { invalid } from '../failures.ts';
import { factProblem, quantityProblem } from './facts.ts';
import { type PriceBook, type PriceLine, parsePriceBook } from './price-book.ts';

/** A double holds this many significant digits exactly. */
const digitsMax = 15;
/** The YAML parser does not end a line there. */
const bareReturn = /\r(?!\n)/;

export function acceptPriceBook(input: string): { book: PriceBook; text: string } {
  // Tools such as jq put the bytes of any file into the request's JSON.
  if (input.includes('\0')) throw invalid('The price book is UTF-16 or binary: save it as UTF-8');
  const text = bareReturn.test(input) ? withLineFeeds(input) : input;
  const book = parsePriceBook(text);
  const [problem] = priceBookProblems(text, book);
  if (problem !== undefined) throw invalid(`The price book is invalid: ${problem}`);
  return { book, text };
}

/** Finds likely mistakes: lines that would not charge what their author intended. */
export function priceBookProblems(text: string, book: PriceBook): string[] {
  return [...textProblems(text, book), ...book.lines.flatMap(lineProblems)];
}

function textProblems(text: string, book: PriceBook): string[] {
  const document = parseDocument(text, { schema: 'core' });
  const problems = document.warnings.map(({ message }) => message.replace(/:\n.*/s, ''));
  if (bareReturn.test(text))
    problems.push(
      'it has carriage returns as line ends, so a comment hides the lines after it; save it with LF or CRLF line ends',
    );
  const day = document.get('valid_from');
  if (isoDate(book.validFromUs) !== day)
    problems.push(`valid_from ${day} is not a valid date; use a date such as 2026-12-01`);
  visit(document, (_, node) => {
    if (!isScalar(node)) return;
    const { value, source = '' } = node;
    if (typeof value === 'string' && value.includes('\ufffd'))
      problems.push(`"${value}" has characters that were not UTF-8; save the file as UTF-8`);
    const significant = source.replace(/e.*|\D/gi, '').replace(/^0+|(?<!0)0+$/g, '');
    if (typeof value === 'number' && significant.length > digitsMax)
      problems.push(`${source} has more than ${digitsMax} digits and is rounded; put it in quotes`);
  });
  return problems;
}

function lineProblems({ name, kind, quantity, when }: PriceLine): string[] {
  const conditions = Object.entries(when).flatMap(([fact, values]) =>
    values.length === 0
      ? [
          `the condition on ${fact} has no values and never matches; add a value or remove the condition`,
        ]
      : values.map((value) => factProblem(kind, fact, value)),
  );
  return [quantity && quantityProblem(kind, quantity.fact), ...conditions].flatMap((problem) =>
    problem === undefined ? [] : [`line "${name}": ${problem}`],
  );
}
