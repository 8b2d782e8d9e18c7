// Stands in for the curl.exe of Windows, which Wine lacks: passes its arguments to the test class Windows10Curl.
#include <stdlib.h>
#include <wchar.h>
#include <windows.h>

int wmain(void) {
    static wchar_t line[32768] = L"Z:\\files\\java\\bin\\java.exe -XX:TieredStopAtLevel=1 -cp Z:\\files\\classes "
                                 L"coop.sahkar.deploy.e2e.Windows10Curl";
    const wchar_t *arguments = wcsstr(GetCommandLineW(), L" -");
    STARTUPINFOW startup = {.cb = sizeof startup};
    PROCESS_INFORMATION java;
    DWORD exit_code = EXIT_FAILURE;
    if (arguments && wcscat_s(line, ARRAYSIZE(line), arguments) == 0 &&
        CreateProcessW(NULL, line, NULL, NULL, TRUE, 0, NULL, NULL, &startup, &java)) {
        WaitForSingleObject(java.hProcess, INFINITE);
        GetExitCodeProcess(java.hProcess, &exit_code);
    }
    return (int)exit_code;
}
