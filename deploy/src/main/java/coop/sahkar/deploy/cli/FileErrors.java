package coop.sahkar.deploy.cli;

import java.nio.file.AccessDeniedException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.FileSystemException;
import java.nio.file.NoSuchFileException;

/** Why a file could not be used: some exceptions say nothing but its name. */
final class FileErrors {
    private FileErrors() {}

    /** The reason, without the name of the file. */
    static String reason(Exception fault) {
        return switch (fault) {
            case NoSuchFileException _ -> "there is no such file or folder";
            case AccessDeniedException _ -> "permission denied";
            case FileAlreadyExistsException _ -> "a file is in its place";
            case FileSystemException known when known.getReason() != null -> known.getReason();
            default -> String.valueOf(fault.getMessage());
        };
    }
}
