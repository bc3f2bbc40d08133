/* A UEFI boot loader that counts in a persistent variable: once at its start, and at each key. */
typedef unsigned long long Word;
typedef Word (*Call)();

/* Indexes into the tables of the UEFI specification, chapter 4. */
enum { con_in = 6, con_out = 8, runtime_services = 11, boot_services = 12 };
enum { read_key = 1, key_event = 2, output_string = 1 };
enum { get_variable = 9, set_variable = 11, wait_for_event = 12 };

Word start(void *image, Call **system) {
  unsigned short name[] = {'N', 0};
  unsigned short line[] = {'c', 'o', 'u', 'n', 't', '=', '0', '\r', '\n', 0};
  Word vendor[] = {1, 2}, count = 0, size = sizeof count, key;
  for (;;) {
    system[runtime_services][get_variable](name, vendor, (Word)0, &size, &count);
    count++;
    system[runtime_services][set_variable](name, vendor, (Word)7, size, &count);
    line[6] = '0' + count;
    system[con_out][output_string](system[con_out], line);
    system[boot_services][wait_for_event]((Word)1, &system[con_in][key_event], &key);
    system[con_in][read_key](system[con_in], &key);
  }
}
