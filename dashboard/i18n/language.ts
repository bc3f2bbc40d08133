/** The language that is spoken: the one chosen here, or else the first that the browser asks for and that there is. */
const remembered = 'language';

/** In their own names, as whoever looks for one of them knows it. */
export const languages = { en: 'English', de: 'Deutsch', ar: 'العربية' } as const;
export type Language = keyof typeof languages;

const isLanguage = (name: string): name is Language => Object.hasOwn(languages, name);

const wanted = [localStorage.getItem(remembered) ?? '', ...navigator.languages];

export const language: Language =
  wanted.map((name) => name.split('-')[0] ?? '').find(isLanguage) ?? 'en';

export const isRightToLeft = language === 'ar';
document.documentElement.lang = language;
document.documentElement.dir = isRightToLeft ? 'rtl' : 'ltr';

/** English is always there; another language is fetched by who speaks it. When it does not arrive, English is better than nothing. */
export const translated = async <T>(
  english: T,
  others: Readonly<Record<Exclude<Language, 'en'>, () => Promise<{ words: T }>>>,
): Promise<T> =>
  language === 'en'
    ? english
    : others[language]().then(
        ({ words }) => words,
        () => english,
      );

/** Words are read once, so the page begins anew. */
export function setLanguage(chosen: string): void {
  localStorage.setItem(remembered, chosen);
  location.reload();
}
