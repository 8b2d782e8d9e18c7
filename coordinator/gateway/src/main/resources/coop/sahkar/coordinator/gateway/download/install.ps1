# Installs Sahkar from the pool at @BASE_URL@ and lends this machine to it. For Windows PowerShell 5.1 and later.
#
# It needs no administrator. The program goes to %LOCALAPPDATA%\Sahkar, or to %ProgramData% if that path has letters
# outside ASCII, and its bin folder is added to your PATH. The worker's data goes to .local\share\sahkar in your home
# folder. A version is downloaded, verified and tried in a staging folder, which a failure removes. It becomes current
# only after the machine has joined.
param(
    [string]$Token = $env:SAHKAR_JOIN,
    [string]$Memory,
    [string]$Threads,
    [string]$Disk,
    [string]$Gpu,
    [string]$Engine,
    [switch]$Service,
    [switch]$NoStart,
    # For 'sahkar upgrade' and 'sahkar uninstall', which run the installed copy of this script.
    [ValidateSet('install', 'upgrade', 'apply-upgrade', 'uninstall')][string]$Action = 'install',
    [Parameter(ValueFromRemainingArguments = $true)][string[]]$Rest = @()
)

$ErrorActionPreference = 'Stop'
$ProgressPreference = 'SilentlyContinue'
$baseUrl = '@BASE_URL@'
$authority = '@AUTHORITY@'
$maxAttempts = 5
$root = Join-Path $env:LOCALAPPDATA 'Sahkar'
$user = [Security.Principal.WindowsIdentity]::GetCurrent().User.Value
# java.exe and tar.exe read paths in the ANSI code page.
$isOutsideProfile = $root -match '[^ -~]' -and -not (Test-Path -LiteralPath (Join-Path $root 'current'))
if ($isOutsideProfile) { $root = Join-Path $env:ProgramData "Sahkar-$user" }
$bin = Join-Path $root 'bin'
$currentFile = Join-Path $root 'current'
$stage = Join-Path $root "stage-$PID"
$new = Join-Path $stage 'version'
$data = Join-Path $HOME '.local/share/sahkar'
$config = Join-Path $HOME '.config/sahkar/config.properties'
$startupFile = Join-Path $env:APPDATA 'Microsoft/Windows/Start Menu/Programs/Startup/Sahkar worker.cmd'
$state = @{ Trust = @(); Version = '' }

function Confirm-Choice($question) {
    -not [Console]::IsInputRedirected -and (Read-Host "$question [y/N]") -match '^y'
}

function Remove-Tree($path) {
    if (Test-Path -LiteralPath $path) { Remove-Item -LiteralPath $path -Recurse -Force }
}

function Get-Current {
    if (Test-Path -LiteralPath $currentFile) { Join-Path $root ('versions/' + (Get-Content -LiteralPath $currentFile)) }
}

function Test-Worker {
    $pidFile = Join-Path $data 'worker/worker.pid'
    (Test-Path -LiteralPath $pidFile) -and
        (Get-Process -Id (Get-Content -LiteralPath $pidFile) -ErrorAction SilentlyContinue).Name -eq 'java'
}

# Resumes after an interruption. The server must have a certificate from a CA that Windows trusts, or from the pool's.
function Get-Download($path, $file, $output = '--silent') {
    for ($attempt = 1; $attempt -le $maxAttempts; $attempt++) {
        $trust = $state.Trust
        curl.exe $output --fail --globoff --connect-timeout 20 --speed-limit 100 --speed-time 120 @trust `
            --continue-at - --output $file "$baseUrl$path"
        if ($LASTEXITCODE -eq 0) { return }
        if ($LASTEXITCODE -eq 23) { throw "Cannot write to $root. Is the disk full?" }
        if ($LASTEXITCODE -in 35, 60 -and $authority -and -not $trust) {
            $caFile = Join-Path $stage 'ca.pem'
            [IO.File]::WriteAllText($caFile, $authority)
            $state.Trust = '--cacert', $caFile, '--ssl-no-revoke' # the pool's CA publishes no revocation list
        } elseif ($LASTEXITCODE -eq 60) {
            throw "The certificate of $baseUrl cannot be verified. Check this machine's clock, or ask the pool's operator."
        } else {
            Start-Sleep -Seconds $attempt
        }
    }
    throw "The download of $baseUrl$path failed (curl error $LASTEXITCODE). Check the connection and run the command again."
}

# In an upgrade, the installed version verifies that one of the pool's coordinators has signed the file for this very
# request. Only this machine's own files decide whether that is checked, never the response.
function Get-SignedDownload($path, $file) {
    $nonce = [Guid]::NewGuid().ToString('N')
    $separator = if ($path.Contains('?')) { '&' } else { '?' }
    Get-Download "$path${separator}nonce=$nonce" $file
    if ($Action -eq 'install') { return }
    $installed = Join-Path (Get-Current) 'bin'
    # Releases before signed downloads lack that option, as their copy of this script shows.
    if (-not (Get-Content -Raw -LiteralPath (Join-Path $installed 'install.ps1')).Contains('--verify-download')) { return }
    $pinned = Join-Path $data 'worker'
    $workerCa = Join-Path $pinned 'tls/ca.pem'
    if (-not $authority -and -not (Test-Path -LiteralPath $workerCa)) { return } # a pool without TLS has no CA
    # A copy, because java.exe reads its arguments in the ANSI code page and the home folder's name may not fit.
    $tls = (New-Item -ItemType Directory -Force (Join-Path $stage 'tls')).FullName
    if (Test-Path -LiteralPath $workerCa) {
        $workerCa, (Join-Path $pinned 'tls/revoked') | Where-Object { Test-Path -LiteralPath $_ } |
            ForEach-Object { Copy-Item -LiteralPath $_ -Destination $tls -Force }
    } else {
        [IO.File]::WriteAllText((Join-Path $tls 'ca.pem'), $authority)
    }
    & (Join-Path $installed 'sahkar.cmd') upgrade --verify-download $file $path $nonce $stage | Out-Host
    if ($LASTEXITCODE -ne 0) {
        throw "The download from $baseUrl is not signed by your pool. Another server may have taken its name, its coordinator may run an older release, or this machine's clock may be wrong. Tell the pool's operator."
    }
}

function Test-Engine {
    if ($Engine) { return $Engine -ne 'off' }
    $remembered = Join-Path $data 'worker/options'
    (Test-Path -LiteralPath $remembered) -and (Select-String -LiteralPath $remembered '^engine=(?!off$)' -Quiet)
}

function Get-Manifest {
    $archives = 'sahkar,llama-windows-x64'
    if (-not (Test-Engine) -and (Test-Path -LiteralPath "$env:SystemRoot/System32/vulkan-1.dll")) { $archives += ',gpu-windows-x64' }
    $file = Join-Path $stage 'manifest'
    Get-SignedDownload "/download/manifest?archives=$archives" $file
    $lines = @(Get-Content -LiteralPath $file)
    if (-not ($lines[0] -match '^version ([\w.+-]+)$')) { throw "$baseUrl did not send a list of downloads. Is a proxy in the way?" }
    $state.Version = $Matches[1]
    $lines -match '^[a-z0-9-]+ [0-9a-f]{64} \d+ \d+$'
}

function Assert-Checksum($file, $sha256, $label) {
    if ((Get-FileHash -LiteralPath $file -Algorithm SHA256).Hash -ne $sha256) {
        throw "The download of $label has the wrong checksum. Run the command again; if that fails too, tell the pool's operator."
    }
}

function Expand-Download($file, $folder, $label) {
    tar.exe -xf $file -C $folder
    if ($LASTEXITCODE -ne 0) { throw "Cannot unpack $label in $root. Is the disk full?" }
    Remove-Item -LiteralPath $file
}

function Test-Java {
    $java = if ($env:JAVA_HOME) { Join-Path $env:JAVA_HOME 'bin/java.exe' } else { 'java.exe' }
    $command = Get-Command $java -ErrorAction SilentlyContinue
    $command -and $command.Version.Major -ge 25
}

# A coordinator can link a runtime only for its own platform, so this one comes from Adoptium.
function Install-Java {
    $mirror = if ($env:SAHKAR_FETCH_JDK) { $env:SAHKAR_FETCH_JDK.TrimEnd('/') } else { 'https://api.adoptium.net' }
    if ($mirror -eq 'off') { throw 'Sahkar needs Java 25. Install Eclipse Temurin 25, and run the command again.' }
    $releases = Invoke-RestMethod "$mirror/v3/assets/latest/25/hotspot?architecture=x64&image_type=jre&os=windows&vendor=eclipse"
    $package = $releases[0].binary.package
    Write-Host "Downloading a Java runtime from $mirror ($([int]($package.size / 1e6)) MB) ..."
    $file = Join-Path $stage 'java.zip'
    curl.exe --progress-bar --fail --location --retry 3 --output $file $package.link
    if ($LASTEXITCODE -ne 0) { throw "The download of $($package.link) failed. Check the connection and run the command again." }
    Assert-Checksum $file $package.checksum 'Java'
    $unpacked = New-Item -ItemType Directory (Join-Path $stage 'java')
    Expand-Download $file $unpacked.FullName 'Java'
    Move-Item -LiteralPath (Get-ChildItem -LiteralPath $unpacked.FullName)[0].FullName (Join-Path $new 'runtime')
}

function Install-Version($manifest) {
    foreach ($line in $manifest) {
        $name, $sha256, $bytes, $null = $line -split ' '
        Write-Host "Downloading $name ($([int]([long]$bytes / 1e6)) MB) ..."
        $file = Join-Path $stage "$name.tar.gz"
        Get-Download "/download/$name.tar.gz" $file '--progress-bar'
        Assert-Checksum $file $sha256 $name
        Expand-Download $file $new $name
    }
    if (-not (Test-Java)) { Install-Java }
    Get-SignedDownload '/install.ps1' (Join-Path $new 'bin/install.ps1')
    Set-Content -LiteralPath (Join-Path $new 'archives') $manifest
    Set-Content -LiteralPath (Join-Path $new 'pool') $baseUrl
    & (Join-Path $new 'bin/sahkar.cmd') version | Out-Null
    if ($LASTEXITCODE -ne 0) { throw "Sahkar $($state.Version) does not start on this machine; see the error above." }
    Install-Llama $new
}

# If that fails, the command says what is lost.
function Install-Llama($version) {
    $mirror = if ($env:SAHKAR_FETCH_LLAMA) { $env:SAHKAR_FETCH_LLAMA } else { "$baseUrl/download/llama" }
    $options = @('--mirror', $mirror)
    if ($state.Trust) { $options += '--mirror-ca', $state.Trust[1] }
    $gpuIsOff = (Test-Path -LiteralPath $config) -and (Select-String -LiteralPath $config '^ *worker\.gpu *= *off' -Quiet)
    if ($Gpu -eq 'off' -or $gpuIsOff -or (Test-Engine)) { $options += '--backend', 'cpu' }
    & (Join-Path $version 'bin/sahkar.cmd') llama @options
    $usable = @('llama/current', "$version/lib/llama") | Where-Object { Test-Path -LiteralPath ([IO.Path]::Combine($root, $_)) }
    if (-not $usable) { throw "There is no llama.cpp for Windows. Run the command again, tell the pool's operator, or use the Linux command in WSL." }
}

function Get-Settings {
    $settings = [ordered]@{ memory = $Memory; threads = $Threads; disk = $Disk; gpu = $Gpu }
    if (-not $authority) { $settings.coordinator = $baseUrl -replace '^http://' }
    $settings.Keys | Where-Object { $settings[$_] } | ForEach-Object { "$_=" + ($settings[$_] -replace ' ') }
}

function Join-Pool {
    $workerData = Join-Path $data 'worker'
    $existed = Test-Path -LiteralPath $workerData
    $options = @(Get-Settings | ForEach-Object { "--$_" })
    if ($Engine) { $options += "--engine=$Engine" } # not for the settings file: the worker remembers it, with its key
    $env:SAHKAR_JOIN = $Token
    try { & (Join-Path $new 'bin/sahkar.cmd') worker --join-only @options } finally { $env:SAHKAR_JOIN = $null }
    if ($LASTEXITCODE -ne 0) {
        if (-not $existed) { Remove-Tree $workerData }
        throw "This machine did not join. If its token was refused, get a new command from $baseUrl/join."
    }
    foreach ($setting in Get-Settings) { Set-Setting ($setting -split '=')[0] "worker.$setting" }
}

function Set-Setting($namePattern, $line) {
    $lines = @(if (Test-Path -LiteralPath $config) { Get-Content -LiteralPath $config -Encoding UTF8 }) -notmatch "^ *worker\.$namePattern *="
    $null = New-Item -ItemType Directory -Force (Split-Path $config)
    [IO.File]::WriteAllLines($config, [string[]]@($lines + $line | Where-Object { $null -ne $_ }))
}

# Windows locks the files of a running JVM, so the command runs upgrade and uninstall without one. cmd.exe rereads a
# batch file after each line: '(goto)' leaves the file first, which lets those two replace or delete it.
function Enable-Version {
    $previous = Get-Current
    $folder = "$($state.Version)-" + (Get-Date -Format yyyyMMddHHmmss)
    $null = New-Item -ItemType Directory -Force (Join-Path $root 'versions'), $bin
    Move-Item -LiteralPath $new (Join-Path $root "versions/$folder")
    $versionBin = "%~dp0..\versions\$folder\bin"
    $installer = "(goto) 2>nul & powershell -NoProfile -ExecutionPolicy Bypass -File `"$versionBin\install.ps1`" -Action %*"
    Set-Content -LiteralPath (Join-Path $bin 'sahkar.cmd') -Encoding ASCII @(
        '@echo off'
        "if not `"%~1`"==`"upgrade`" if not `"%~1`"==`"uninstall`" `"$versionBin\sahkar.cmd`" %*" # does not return
        $installer
    )
    Set-Content -LiteralPath $currentFile $folder
    if (-not (Test-Worker)) {
        Get-ChildItem -LiteralPath (Join-Path $root 'versions') |
            Where-Object { $_.Name -ne $folder -and $_.FullName -ne $previous } | ForEach-Object { Remove-Tree $_.FullName }
    }
}

# Edits the raw value, so that entries such as %JAVA_HOME%\bin keep following their variables.
function Set-UserPath($include) {
    $key = [Microsoft.Win32.Registry]::CurrentUser.CreateSubKey('Environment')
    $old = $key.GetValue('Path', '', 'DoNotExpandEnvironmentNames')
    $entries = @(if ($old) { $old -split ';' })
    if (($entries -contains $bin) -eq $include) { return }
    $entries = @(if ($include) { $entries + $bin } else { $entries -ne $bin })
    $kind = if ($key.GetValueNames() -contains 'Path') { $key.GetValueKind('Path') } else { 'ExpandString' }
    if ($entries.Count) { $key.SetValue('Path', $entries -join ';', $kind) } else { $key.DeleteValue('Path') }
    [Environment]::SetEnvironmentVariable('SAHKAR_PATH_CHANGED', [NullString]::Value, 'User') # makes Explorer read it
}

# Other users may create folders in %ProgramData%, and files in the folders there.
function New-PrivateRoot {
    $null = New-Item -ItemType Directory -Force $root
    $acl = Get-Acl -LiteralPath $root
    $identity = [Security.Principal.WindowsIdentity]::GetCurrent()
    if ($acl.GetOwner([Security.Principal.SecurityIdentifier]).Value -notin $user, $identity.Owner.Value, 'S-1-5-32-544') {
        throw "$root belongs to another user. Have an administrator delete it, and run the command again."
    }
    icacls.exe $root /inheritance:r /grant:r "*${user}:(OI)(CI)F" | Out-Null
}

function Invoke-Staged($work) {
    Get-ChildItem -LiteralPath $root -Filter 'stage-*' -ErrorAction SilentlyContinue |
        Where-Object { -not (Get-Process -Id $_.Name.Substring(6) -ErrorAction SilentlyContinue) } |
        ForEach-Object { Remove-Tree $_.FullName }
    $null = New-Item -ItemType Directory -Force $new
    try { & $work } finally {
        Remove-Tree $stage
        if (-not (Get-Current)) { Remove-Tree (Join-Path $root 'llama') }
        if (-not (Get-ChildItem -LiteralPath $root)) { Remove-Tree $root }
    }
}

function Install-Sahkar {
    if ($authority -and $Token -notlike 'sahkar-join-?*') { throw "The command has no join token. Copy all of it from $baseUrl/join." }
    # cmd.exe would interpret other characters in the launcher's arguments.
    if ($Engine -match '[^A-Za-z0-9.:/_~\[\]-]') { throw '-Engine takes an address such as http://localhost:11434.' }
    if ($isOutsideProfile) { New-PrivateRoot }
    $current = Get-Current
    if ($current -and (Get-Content -LiteralPath (Join-Path $current 'pool')) -ne $baseUrl) {
        throw "This machine is set up for another pool. Run 'sahkar uninstall' first."
    }
    Invoke-Staged { Install-Version (Get-Manifest); Join-Pool; Enable-Version }
    Set-UserPath $true
    Write-Host "`nSahkar $($state.Version) is installed. In a new terminal:"
    Write-Host '  sahkar worker       lend this machine; Ctrl-C stops it'
    Write-Host "  sahkar upgrade      install the pool's current version"
    Write-Host "  sahkar uninstall    remove Sahkar`n"
    if ($NoStart -or (Test-Worker)) { return }
    if ($Service -or (Confirm-Choice 'Keep the worker running after this window closes, and start it whenever you sign in?')) {
        & (Join-Path $bin 'sahkar.cmd') service install worker
    } else {
        & (Join-Path $bin 'sahkar.cmd') worker
    }
}

function Update-Sahkar {
    Invoke-Staged {
        $manifest = Get-Manifest
        if ("$manifest" -eq "$(Get-Content -LiteralPath (Join-Path (Get-Current) 'archives'))") {
            Install-Llama (Get-Current)
            Write-Host "Sahkar $($state.Version) is the pool's current version; there is nothing to upgrade."
            return
        }
        Install-Version $manifest
        Enable-Version
        Write-Host "Upgraded to Sahkar $($state.Version). A running worker keeps the previous version until you restart it."
    }
}

function Uninstall-Sahkar {
    $sahkar = Join-Path (Get-Current) 'bin/sahkar.cmd'
    if (Test-Worker) {
        & $sahkar drain
        if (Test-Worker) { throw 'The worker is still running, so nothing was removed.' }
    }
    $deleteData = $Rest -contains '--delete-data' -or
        ($Rest -notcontains '--keep-data' -and (Confirm-Choice "Also delete the worker's certificate, settings and model layers?"))
    if (Test-Path -LiteralPath (Join-Path $data 'worker')) { & $sahkar drain --retire $(if ($deleteData) { 'delete' } else { 'keep' }) }
    Remove-Tree $startupFile
    Remove-Tree $root
    Set-UserPath $false
    if ($deleteData) {
        Remove-Tree (Join-Path $data 'worker')
        if (Test-Path -LiteralPath $config) { Set-Setting '[a-z-]+' $null }
    }
    Write-Host 'Sahkar was removed.'
}

$unknown = @($Rest | Where-Object { $Action -ne 'uninstall' -or $_ -notin '--delete-data', '--keep-data' })
if ($unknown) { throw "Unknown option '$($unknown[0])'." }
switch ($Action) {
    'install' { Install-Sahkar }
    'apply-upgrade' { Update-Sahkar }
    'uninstall' { Uninstall-Sahkar }
    'upgrade' {
        # The pool's current script knows how to install the pool's current version.
        $script = Invoke-Staged {
            Get-SignedDownload '/install.ps1' (Join-Path $stage 'install.ps1')
            Get-Content -Raw -LiteralPath (Join-Path $stage 'install.ps1')
        }
        & ([scriptblock]::Create($script)) -Action apply-upgrade
    }
}
