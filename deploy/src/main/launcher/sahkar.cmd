@echo off
rem Starts sahkar from its distribution on Windows. The script 'sahkar' beside it says what the JVM's options are for.
setlocal
set "home=%~dp0.."
set "java=java"
if exist "%JAVA_HOME%\bin\java.exe" set "java=%JAVA_HOME%\bin\java.exe"
if exist "%home%\runtime\bin\java.exe" set "java=%home%\runtime\bin\java.exe"

rem Older Javas refuse this option.
"%java%" -XX:-UseCompactObjectHeaders -version >nul 2>&1
if errorlevel 1 goto without_java

rem A command that starts others reads these three variables (SahkarHome).
set "JVM_OPTIONS_OTHER=-Xmx512m -Djava.util.concurrent.ForkJoinPool.common.parallelism=32"
set "JVM_OPTIONS_WORKER=-Xms32m -Xmx2g -Dsahkar.heap.soft=96 -XX:MetaspaceSize=96m -XX:SweeperThreshold=80 -Xmn8m -XX:MaxDirectMemorySize=96m -XX:ReservedCodeCacheSize=48m -Xss512k -XX:+UnlockDiagnosticVMOptions -XX:-C1ProfileCalls -XX:-C1ProfileInlinedCalls -XX:-C1ProfileVirtualCalls -XX:-C1ProfileBranches -XX:-C1ProfileCheckcasts -XX:Tier3InvocationThreshold=30 -XX:Tier3MinInvocationThreshold=15 -XX:Tier0InvokeNotifyFreqLog=4 -XX:Tier4InvocationThreshold=50000 -XX:Tier4MinInvocationThreshold=6000 -XX:Tier4CompileThreshold=150000 -XX:Tier4BackEdgeThreshold=400000"
rem Direct links share one port between several sockets.
set "JVM_OPTIONS_WORKER=%JVM_OPTIONS_WORKER% -Dsun.net.useExclusiveBind=false"
set "JVM_OPTIONS_OWN=%JVM_OPTIONS_OTHER%"
if "%~1"=="worker" set "JVM_OPTIONS_OWN=%JVM_OPTIONS_WORKER%"
set "main=Sahkar"
if "%~1"=="worker" if not defined SAHKAR_WATCHDOG set "main=restart.WatchdogMain"
if not "%main%"=="Sahkar" set "JVM_OPTIONS_OWN=-Xms4m -Xmn1m -XX:TieredStopAtLevel=1 -XX:-UsePerfData"
rem An RTX 50 would round some activations to four bits, and OpenMP's threads would spin for 200 ms after each batch.
if not defined GGML_CUDA_MMQ_PREC set "GGML_CUDA_MMQ_PREC=q8"
if not defined KMP_BLOCKTIME set "KMP_BLOCKTIME=1"
rem Java loads DLLs only from paths in the ANSI code page, and the user's temporary folder may not be one.
set "libraries="
if not exist "%home%\tmp" mkdir "%home%\tmp" 2>nul
if exist "%home%\tmp" set libraries="-Djna.tmpdir=%home%\tmp" "-Dio.netty.native.workdir=%home%\tmp" "-Dorg.apache.ratis.thirdparty.io.netty.native.workdir=%home%\tmp"
set "CLASSPATH=%home%\lib\*"
"%java%" -XX:+UseSerialGC %JVM_OPTIONS_OWN% %libraries% -Dstdout.encoding=UTF-8 -Dstderr.encoding=UTF-8 --enable-native-access=ALL-UNNAMED --sun-misc-unsafe-memory-access=allow "-Dsahkar.home=%home%" %SAHKAR_JAVA_OPTS% coop.sahkar.deploy.cli.%main% %*
exit /b %errorlevel%

:without_java
echo sahkar: it needs Java 25 or newer. Run 'winget install EclipseAdoptium.Temurin.25.JDK' and open a new terminal, or set JAVA_HOME. 1>&2
exit /b 2
