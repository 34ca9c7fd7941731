// A PKCS #11 module that passes calls on to SoftHSM, and fails as a real device does.
//
// faults.py controls it through the file whose name is that of SOFTHSM2_CONF with `.control` added.
// Every argument in PKCS #11 fits a register, so one type of function serves for all.

#include <dlfcn.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

typedef unsigned long word;
#define PARAMETERS word a, word b, word c, word d, word e
#define ARGUMENTS a, b, c, d, e

enum {
    CKR_OK = 0, CKR_GENERAL_ERROR = 5, CKR_DATA_LEN_RANGE = 0x21, CKR_DEVICE_ERROR = 0x30,
    CKR_DEVICE_REMOVED = 0x32, CKR_USER_ALREADY_LOGGED_IN = 0x100,
};
// Positions in CK_FUNCTION_LIST of version 2.40.
enum {
    GET_SLOT_LIST = 4, GET_TOKEN_INFO = 6, OPEN_SESSION = 12, CLOSE_ALL_SESSIONS = 14,
    GET_SESSION_INFO = 15, LOGIN = 18, GET_ATTRIBUTE_VALUE = 24, FIND_OBJECTS_INIT = 26,
    FIND_OBJECTS = 27, SIGN_INIT = 42, SIGN = 43, FUNCTIONS = 68,
};
// A refusing device still signs the message with which the program tries a key.
enum { PROBE_BYTES_MAX = 8 };

static struct list { word version; word (*call[FUNCTIONS])(PARAMETERS); } *real, own;
// faults.py has the same layout.
static struct {
    _Atomic int bytes_max, away, removals, refusing, right_logins, wrong_logins;
} *control;
static _Atomic int removals_seen;
static _Atomic word slot = -1;

// A removal ends the sessions and the login, even if this process made no call meanwhile.
static bool is_away(void) {
    int removals = control->removals;
    if (removals != removals_seen) real->call[CLOSE_ALL_SESSIONS](slot, 0, 0, 0, 0);
    removals_seen = removals;
    return control->away;
}

static word pass(int function, PARAMETERS) {
    return is_away() ? CKR_DEVICE_REMOVED : real->call[function](ARGUMENTS);
}

#define PASSED(EACH) \
    EACH(GET_TOKEN_INFO) EACH(GET_SESSION_INFO) EACH(GET_ATTRIBUTE_VALUE) \
    EACH(FIND_OBJECTS_INIT) EACH(FIND_OBJECTS) EACH(SIGN_INIT)
#define DEFINE(name) static word pass_##name(PARAMETERS) { return pass(name, ARGUMENTS); }
#define INSTALL(name) own.call[name] = pass_##name;
PASSED(DEFINE)

static word get_slot_list(word present, word slots, word count, word d, word e) {
    if (!is_away()) return real->call[GET_SLOT_LIST](present, slots, count, d, e);
    *(word *)count = 0;
    return CKR_OK;
}

static word open_session(PARAMETERS) {
    slot = a;
    return pass(OPEN_SESSION, ARGUMENTS);
}

static word login(PARAMETERS) {
    word result = pass(LOGIN, ARGUMENTS);
    if (result == CKR_OK || result == CKR_USER_ALREADY_LOGGED_IN) control->right_logins++;
    else if (result != CKR_DEVICE_REMOVED) control->wrong_logins++;
    return result;
}

static word sign(word session, word message, word bytes, word signature, word size) {
    bool is_long = bytes > (word)control->bytes_max;
    if (!is_long && !(control->refusing && bytes > PROBE_BYTES_MAX))
        return pass(SIGN, session, message, bytes, signature, size);
    // An error ends the operation, so SoftHSM must end its own.
    char unused[64];
    word room = sizeof unused, result = pass(SIGN, session, message, 1, (word)unused, (word)&room);
    if (result != CKR_OK) return result;
    return is_long ? CKR_DATA_LEN_RANGE : CKR_DEVICE_ERROR;
}

__attribute__((constructor)) static void load(void) {
    char path[4096];
    snprintf(path, sizeof path, "%s.control", getenv("SOFTHSM2_CONF") ?: "");
    int fd = open(path, O_RDWR);
    control = mmap(NULL, sizeof *control, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    close(fd);
    void *module = dlopen("/usr/lib/softhsm/libsofthsm2.so", RTLD_NOW);
    if (control == MAP_FAILED || !module) return;
    word (*get_list)(struct list **) = dlsym(module, "C_GetFunctionList");
    get_list(&real);
    own = *real;
    PASSED(INSTALL)
    own.call[GET_SLOT_LIST] = get_slot_list;
    own.call[OPEN_SESSION] = open_session;
    own.call[LOGIN] = login;
    own.call[SIGN] = sign;
}

word C_GetFunctionList(struct list **list) {
    *list = &own;
    return real ? CKR_OK : CKR_GENERAL_ERROR;
}
