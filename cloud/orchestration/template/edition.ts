/**
 * Editions of the template evaluation rules. A stored revision is evaluated again at every later
 * step, and a property with a different value could replace its resource. A correction that changes
 * values therefore needs a new edition, and a stack moves to it only when its owner changes a
 * template.
 *
 * Edition 1 reads `2.0` as a string, has the YAQL of `yaql/edition-1/`, and skips unknown input.
 */
export type Edition = 1 | 2;

export const newestEdition = 2;

/** Revisions of edition 1 were stored without the field. */
export const editionOf = ({ edition }: { readonly edition?: Edition }): Edition => edition ?? 1;
